// The items that the sync leaves unchanged, because it cannot know which side has changed them.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, put } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { joinList } from '../../lib/common/punctuation';
import { useRefresh } from '../../session';
import { MaskedText } from '../../ui/maskedText';
import { FormDialog } from '../../ui/dialogs';
import { FOLLOW } from './statusQuery';

const SIDES = ['ours', 'theirs'] as const;

type Details = Schemas['UndecidedItem'];

export function Undecided({ registry, items }: { registry: string; items: string[] }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [choice, setChoice] = useState<{ item: string; keep: (typeof SIDES)[number] } | null>(null);
  const { data } = useQuery({
    queryKey: ['undecided', registry, items],
    queryFn: () => get(`${FOLLOW}/undecided`, { registry }),
    enabled: items.length > 0,
  });
  const describe = (one?: Details) =>
    one &&
    (!one.ours
      ? t('missing locally')
      : !one.theirs
        ? t('missing remotely')
        : t('differs in: {{fields}}', { fields: joinList(one.differences) }));
  if (items.length === 0) return null;
  const labels = { ours: t('Keep the local version'), theirs: t('Keep the remote version') };
  const resolve = async () => {
    await put(`${FOLLOW}/undecided`, { registry, ...choice });
    await refresh();
  };
  return (
    <>
      <div className="section">
        <h2>{t('Undecided items')}</h2>
      </div>
      <p className="pad second" style={{ paddingBlock: 0 }}>
        {t('These items are not synced until you choose a version.')}
      </p>
      <ul className="names">
        {items.map(item => (
          <li key={item}>
            <span>
              {item} <span className="second">{describe(data?.find(one => one.item === item))}</span>
              <span className="under">{localizeMessage(data?.find(one => one.item === item)?.reason ?? '')}</span>
            </span>
            <span className="row">
              {SIDES.map(keep => (
                <button key={keep} type="button" className="button" onClick={() => setChoice({ item, keep })}>
                  {labels[keep]}…
                </button>
              ))}
            </span>
          </li>
        ))}
      </ul>
      {choice && (
        <FormDialog
          title={choice.item}
          action={labels[choice.keep]}
          danger
          onClose={() => setChoice(null)}
          onDo={resolve}
        >
          <p className="second">
            {t('The other version is overwritten or deleted. The content of a config remains in its history.')}
          </p>
          <Versions item={choice.item} />
        </FormDialog>
      )}
    </>
  );
}

/** Shows nothing to a user who may not read the versions. */
function Versions({ item }: { item: string }) {
  const { t } = useTranslation();
  const { data } = useQuery({
    queryKey: ['undecided-versions', item],
    queryFn: () => get(`${FOLLOW}/versions`, { item }),
    retry: false,
  });
  if (!data) return null;
  return SIDES.map(side => (
    <details key={side}>
      <summary>{side === 'ours' ? t('Local version') : t('Remote version')}</summary>
      <MaskedText text={data[side] ?? (side === 'ours' ? t('missing locally') : t('missing remotely'))} />
    </details>
  ));
}
