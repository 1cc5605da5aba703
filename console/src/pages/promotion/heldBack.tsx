// The configs that a plan holds back, each with its reason and the keys that the user can confirm.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { joinList } from '../../lib/common/punctuation';
import { type PlanItem, isHeldBack, targetNameOf } from '../../lib/environments/promotionPlan';
import { revealed } from '../../lib/text/invisibleChars';
import '../../styles/release.css';
import { useNamespaceName } from '../../ui/namespaceLabels';
import type { Hold } from './confirmedPlan';
import { KeyList } from './keyList';

/** Number of configs that are listed at first, and added by each click. */
const LISTED = 20;

/** With more keys than this, one checkbox confirms all of them. */
const FEW_KEYS = 3;

interface Props {
  holds: Hold[];
  to: string;
  onConfirm: (keysByItem: [PlanItem, string[]][]) => void;
}

/** The server lists a limited number of keys, so more can appear after those are confirmed. */
const keysOf = ({ item, current, confirmedKeys }: Hold): string[] => [
  ...new Set([...item.heldKeys, ...confirmedKeys, ...current.heldKeys]),
];

const isFullyConfirmed = (hold: Hold): boolean => keysOf(hold).length === hold.confirmedKeys.length;

export function HeldBack({ holds, to, onConfirm }: Props) {
  const { t } = useTranslation();
  const [listed, setListed] = useState(LISTED);
  if (holds.length === 0) return null;

  const count = holds.filter(hold => isHeldBack(hold.current)).length;
  // These confirmations cannot overwrite a value in the target.
  const withoutValue = holds.filter(hold => hold.item.reason === 'no-target-value');
  const keyCount = withoutValue.flatMap(keysOf).length;
  return (
    <section className="held-back stack" aria-label={t('Held back')}>
      <h3>{count > 0 ? t('{{count}} configs are held back', { count }) : t('All keys are confirmed')}</h3>
      {withoutValue.length > 0 && (
        <p className="second">
          {t(
            'Add the missing keys to the config in the target first, or confirm each key that may get the value of the source.',
          )}
        </p>
      )}
      {keyCount > FEW_KEYS && (
        <label className="pick">
          <input
            type="checkbox"
            checked={withoutValue.every(isFullyConfirmed)}
            onChange={({ target }) =>
              onConfirm(withoutValue.map(hold => [hold.item, target.checked ? keysOf(hold) : []]))
            }
          />
          {t('Confirm all {{count}} keys that have no value in the target', { count: keyCount })}
        </label>
      )}
      {holds.slice(0, listed).map(hold => (
        <HeldConfig
          key={targetNameOf(hold.item)}
          hold={hold}
          to={to}
          onConfirm={keys => onConfirm([[hold.item, keys]])}
        />
      ))}
      {holds.length > listed && (
        <p>
          <button type="button" className="button" onClick={() => setListed(listed + LISTED)}>
            {t('Show {{count}} more', { count: Math.min(LISTED, holds.length - listed) })}
          </button>
        </p>
      )}
    </section>
  );
}

function HeldConfig({ hold, to, onConfirm }: { hold: Hold; to: string; onConfirm: (keys: string[]) => void }) {
  const { t } = useTranslation();
  const { item, current, confirmedKeys } = hold;
  const from = useNamespaceName()(item.source.namespaceId);
  const keys = keysOf(hold);
  const isByKey = item.reason === 'no-target-value';
  const toggle = (key: string, isConfirmed: boolean): void =>
    onConfirm(isConfirmed ? [...confirmedKeys, key] : confirmedKeys.filter(one => one !== key));
  return (
    <fieldset className="stack">
      <legend className="mono">{revealed(targetNameOf(item))}</legend>
      <p>
        <HoldReason item={item} to={to} /> {!isByKey && <KeyList keys={keys} />}
      </p>
      {item.reason === 'ambiguous' && keys.some(key => key.includes('[')) && (
        <p className="second">
          {t('List items are matched by their id or name. Mark a key for all items, as in routes[*].uri.')}
        </p>
      )}
      {isByKey &&
        keys.map(key => (
          <label key={key} className="pick">
            <input
              type="checkbox"
              checked={confirmedKeys.includes(key)}
              onChange={event => toggle(key, event.target.checked)}
            />
            {t('Use the value from {{from}} for {{key}}', { from, key: revealed(key) })}
          </label>
        ))}
      {!isByKey && keys.length > 0 && (
        <label className="pick">
          <input
            type="checkbox"
            checked={isFullyConfirmed(hold)}
            onChange={event => onConfirm(event.target.checked ? keys : [])}
          />
          {t('Publish anyway, with the values from {{from}}', { from })}
        </label>
      )}
      {isHeldBack(current) && current.reason !== item.reason && (
        <p className="warn">
          <HoldReason item={current} to={to} />
        </p>
      )}
    </fieldset>
  );
}

/** Why a config is held back. The sentence introduces its `heldKeys`, if it has any. */
export function HoldReason({ item, to }: { item: PlanItem; to: string }) {
  const { t } = useTranslation();
  const place = useNamespaceName()(to);
  switch (item.reason) {
    case 'no-target-value':
      return t('{{place}} has no value for these environment-specific keys:', { place });
    case 'unparsable':
      return t(
        'The source or the target cannot be parsed, or their formats differ, so these keys cannot be preserved:',
      );
    case 'ambiguous':
      return t('The two versions cannot be matched with certainty, so these keys cannot be preserved:');
    case 'encrypted':
      return t('The content is encrypted by the client, so these keys cannot be preserved:');
    case 'no-access':
      return t('You cannot read this config in the source or the target.');
    default:
      return t('It uses secrets that {{place}} does not have. Create them there first: {{names}}', {
        place,
        names: joinList(item.missingSecrets),
      });
  }
}
