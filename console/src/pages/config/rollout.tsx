// A gray release in steps: a new text for one client, for a tenth of them, for everybody.

import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../../api';
import { part } from '../../lib/part';
import { grown, nextStep } from '../../lib/steps';
import { useRefresh } from '../../session';
import { FormDialog } from '../../ui/parts';
import { useTell } from '../../ui/told';
import type { Published } from '../config';
import { ruleOf } from './publish';
import type { Reader } from './readers';
import { joined, reasonOf } from './reason';
import { addressesOf, end, giveToAll, setRule } from './release';
import { useVariantName } from './variants';

const Difference = part(() => import('../../ui/editor'), 'Difference');

/** `clients`: those that listen, or some of them if there are very many. */
export function Release({ name, published, clients, listening }: { name: ConfigName; published: Published; clients: Reader[]; listening: number }) {
  const { t } = useTranslation();
  const who = useVariantName();
  const refresh = useRefresh();
  const tell = useTell();
  const [state, setState] = useState({ busy: false, error: '' });
  const [asks, setAsks] = useState(false);
  const { config, canWrite } = published;
  const variant = published.variants.find(one => ruleOf(one).type === 'beta');
  if (!variant) return null;
  const isOlder = config !== null && config.modifyTime > variant.modifyTime;
  const addresses = [...new Set(clients.map(one => one.ip))].sort();
  const reached = addressesOf(variant);
  const have = clients.filter(one => one.variant === variant.grayName && one.isCurrent).length;
  const next = nextStep(reached.length, addresses.length);
  const act = (work: () => Promise<unknown>): void => {
    setState({ busy: true, error: '' });
    work().then(
      () => refresh().then(() => setState({ busy: false, error: '' })),
      (error: unknown) => setState({ busy: false, error: error instanceof Error ? error.message : String(error) }),
    );
  };
  const toAll = async (): Promise<void> => {
    const why = joined([await reasonOf(name, variant), t('Tried on {{who}}', { who: who(variant) })]);
    const undo = await giveToAll(name, config, variant, why);
    tell({ text: t('Everybody gets the text of {{who}} now.', { who: who(variant) }), undo });
  };
  const stop = async (): Promise<void> => {
    const undo = await end(name, variant);
    tell({ text: t('The variant for {{who}} has ended.', { who: who(variant) }), undo });
  };
  return (
    <section className="release" aria-label={t('Gray release')}>
      <div className="section">
        <h2>{t('A new text is tried on {{who}}', { who: who(variant) })}</h2>
        <p>{t('{{have}} of {{all}} clients have it.', { have, all: listening })}</p>
        {canWrite && (
          <div className="row">
            <button type="button" className="button danger" disabled={state.busy} onClick={() => act(stop)}>
              {t('Stop')}
            </button>
            {next !== null && (
              <button type="button" className="button" disabled={state.busy} onClick={() => act(() => setRule(name, variant, grown(reached, addresses, next).join(',')))}>
                {t('Next step: {{count}} addresses', { count: next })}
              </button>
            )}
            <button type="button" className="button main" disabled={state.busy} onClick={() => (isOlder ? setAsks(true) : act(toAll))}>
              {t('Give it to everybody')}
            </button>
          </div>
        )}
      </div>
      {asks && (
        <FormDialog title={t('Give the text of {{who}} to everybody?', { who: who(variant) })} action={t('Give it to everybody')} danger onClose={() => setAsks(false)} onDo={() => toAll().then(refresh)}>
          <p>{t('It is older than the published text, whose changes would be lost. The difference shows them.')}</p>
        </FormDialog>
      )}
      {state.error && (
        <p className="pad bad" role="alert">
          {state.error}
        </p>
      )}
      <div className="inline-difference">
        <Suspense fallback={<div className="editor" />}>
          <Difference before={config?.content ?? ''} after={variant.content} type={variant.type ?? 'text'} labels={[t('Everyone else'), who(variant)]} />
        </Suspense>
      </div>
    </section>
  );
}
