// Begins a gray release with the text that somebody has written: the clients at one address get it first.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { type Config, type ConfigName, get } from '../../api';
import { withEndsOf } from '../../lib/ends';
import { configPath } from '../../lib/paths';
import { leastShared } from '../../lib/steps';
import { useRefresh } from '../../session';
import type { Writing } from './draft';
import type { Readers } from './readers';
import { tryOut } from './release';
import { reach } from './variants';

interface Props {
  name: ConfigName;
  config: Config;
  writing: Writing;
  /** True if the published text is still the one that this page knows. In the end, the text of the trial replaces it. */
  isCurrent: () => Promise<boolean>;
  isDisabled: boolean;
}

/** Where a trial would begin, and how many clients are there. `null`: fewer than two listen. */
async function firstStep(name: ConfigName): Promise<{ address: string; reached: number; listening: number } | null> {
  const found = await get<Readers>('v3/console/rnacos/configs/listeners', { ...name });
  const address = leastShared(found.clients.map(one => one.ip));
  if (found.listening < 2 || !address) return null;
  // The list may be cut, so the server counts.
  const { reached, listening } = await reach(name, 'beta', address);
  return reached === 0 || listening < 2 ? null : { address, reached, listening };
}

export function Trial({ name, config, writing, isCurrent, isDisabled }: Props) {
  const { t } = useTranslation();
  const go = useNavigate();
  const refresh = useRefresh();
  const [state, setState] = useState({ busy: false, error: '' });
  const { data } = useQuery({ queryKey: ['first step', name], queryFn: () => firstStep(name), staleTime: 10_000, retry: false });
  if (!data) return null;
  const { address, reached, listening } = data;
  if (reached === listening) return <p className="help">{t('All {{all}} clients are at {{address}}, so a trial there would reach everybody.', { all: listening, address })}</p>;
  const begin = async (): Promise<void> => {
    setState({ busy: true, error: '' });
    try {
      if (!(await isCurrent())) return setState({ busy: false, error: '' });
      const { type, why, description, tags } = writing.fields;
      await tryOut(name, config, { content: withEndsOf(writing.base.text, writing.now()), type, changeMessage: why }, [address]);
      writing.discard();
      // These belong to the config, not to the trial: they stay a draft.
      if (description !== (config.desc ?? '')) writing.setField('description', description);
      if (tags !== (config.configTags ?? '')) writing.setField('tags', tags);
      await refresh();
      await go(`${configPath(name)}/readers`);
    } catch (error) {
      setState({ busy: false, error: error instanceof Error ? error.message : String(error) });
    }
  };
  return (
    <>
      <button type="button" className="button wide" disabled={isDisabled || state.busy} onClick={() => void begin()}>
        {reached === 1 ? t('Try it on one client first') : t('Try it on {{reached}} clients first', { reached })}
      </button>
      <p className="help">{t('{{address}} gets the text: {{reached}} of {{all}} clients. Then you see the difference, and go on or stop.', { address, reached, all: listening })}</p>
      {state.error && (
        <p className="bad" role="alert">
          {state.error}
        </p>
      )}
    </>
  );
}
