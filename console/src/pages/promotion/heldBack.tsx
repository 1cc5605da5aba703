// The configs that a plan holds back, each with its reason and the keys about which the user can decide.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { type PlanItem, isHeldBack, targetNameOf } from '../../lib/environments/promotionPlan';
import { revealed } from '../../lib/text/invisibleChars';
import '../../styles/release.css';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { type Decisions, type Hold, UNDECIDED } from './confirmedPlan';
import { HoldDetails, HoldReason } from './holdReason';
import { KeyList } from './keyList';

/** Number of configs that are listed at first, and added by each click. */
const LISTED = 20;

/** With more keys than this, one checkbox confirms all of them. */
const FEW_KEYS = 3;

/** The reasons for which the user decides about each key. */
const DECIDED_BY_KEY: PlanItem['reason'][] = ['no-target-value', 'no-source-item', 'missing-placeholder'];

interface Props {
  holds: Hold[];
  to: string;
  onDecide: (byItem: [PlanItem, Decisions][]) => void;
}

/** A decision can put more keys in doubt, and the server lists a limited number of them. */
function keysOf({ item, current, decisions }: Hold): string[] {
  const later = [...decisions.confirmedKeys, ...decisions.keptKeys, ...current.heldKeys].sort();
  return [...new Set([...item.heldKeys, ...later])];
}

const areConfirmed = ({ decisions }: Hold, keys: string[]): boolean =>
  keys.every(key => decisions.confirmedKeys.includes(key));

/** The reason that applies to every held key of an item. With a cause, some keys may be held back for another one. */
const reasonOfAllKeys = (item: PlanItem): PlanItem['reason'] => (item.cause ? null : item.reason);

export function HeldBack({ holds, to, onDecide }: Props) {
  const { t } = useTranslation();
  const [listed, setListed] = useState(LISTED);
  if (holds.length === 0) return null;

  const count = holds.filter(hold => isHeldBack(hold.current)).length;
  // These confirmations cannot overwrite or remove a value in the target.
  const withoutValue = holds.filter(hold => reasonOfAllKeys(hold.item) === 'no-target-value');
  const keyCount = withoutValue.flatMap(hold => hold.item.heldKeys).length;
  const confirmAll = (isConfirmed: boolean): void =>
    onDecide(
      withoutValue.map(({ item }) => [item, isConfirmed ? { ...UNDECIDED, confirmedKeys: item.heldKeys } : UNDECIDED]),
    );
  return (
    <section className="held-back stack" aria-label={t('Held back')}>
      <h3>{count > 0 ? t('{{count}} configs are held back', { count }) : t('All keys are confirmed')}</h3>
      {withoutValue.length > 0 && (
        <p className="second">
          {t('Add the missing keys to the config in the target first, or choose what happens to each key.')}
        </p>
      )}
      {keyCount > FEW_KEYS && (
        <label className="pick">
          <input
            type="checkbox"
            checked={withoutValue.every(hold => areConfirmed(hold, hold.item.heldKeys))}
            onChange={event => confirmAll(event.target.checked)}
          />
          {t('Use the values of the source for all {{count}} keys that have no value in the target', {
            count: keyCount,
          })}
        </label>
      )}
      {holds.slice(0, listed).map(hold => (
        <HeldConfig
          key={targetNameOf(hold.item)}
          hold={hold}
          to={to}
          onDecide={decisions => onDecide([[hold.item, decisions]])}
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

interface ConfigProps {
  hold: Hold;
  to: string;
  onDecide: (decisions: Decisions) => void;
}

function HeldConfig({ hold, to, onDecide }: ConfigProps) {
  const { t } = useTranslation();
  const { item, current } = hold;
  const from = useNamespaceName()(item.source.namespaceId);
  const keys = keysOf(hold);
  const isByKey = DECIDED_BY_KEY.includes(item.reason);
  const hasOtherExplanation = isHeldBack(current) && (current.reason !== item.reason || current.cause !== item.cause);
  return (
    <fieldset className="stack">
      <legend className="mono">{revealed(targetNameOf(item))}</legend>
      <p>
        <HoldReason item={item} to={to} /> {!isByKey && <KeyList keys={keys} />}
      </p>
      {isByKey && keys.map(key => <KeyDecision key={key} name={key} hold={hold} to={to} onDecide={onDecide} />)}
      <HoldDetails item={item} to={to} />
      {!isByKey && keys.length > 0 && (
        <label className="pick">
          <input
            type="checkbox"
            checked={areConfirmed(hold, keys)}
            onChange={event => onDecide(event.target.checked ? { ...UNDECIDED, confirmedKeys: keys } : UNDECIDED)}
          />
          {t('Publish anyway, with the values from {{from}}', { from })}
        </label>
      )}
      {hasOtherExplanation && (
        <>
          <p className="warn">
            <HoldReason item={current} to={to} /> <KeyList keys={current.heldKeys} />
          </p>
          <HoldDetails item={current} to={to} />
        </>
      )}
    </fieldset>
  );
}

function KeyDecision({ name, hold: { item, decisions }, to, onDecide }: ConfigProps & { name: string }) {
  const { t } = useTranslation();
  const labels = useDecisionLabels(item, name, to);
  const lists = ['confirmedKeys', 'keptKeys'] as const;
  const choose = (chosen: string): void => {
    const keysIn = (list: keyof Decisions): string[] => {
      const others = decisions[list].filter(key => key !== name);
      return list === chosen ? [...others, name] : others;
    };
    onDecide({ confirmedKeys: keysIn('confirmedKeys'), keptKeys: keysIn('keptKeys') });
  };
  return (
    <label className="key-decision">
      <code>{revealed(name)}</code>
      <select
        value={lists.find(list => decisions[list].includes(name)) ?? ''}
        onChange={event => choose(event.target.value)}
      >
        <option value="">{t('Not decided')}</option>
        {labels.kept && <option value="keptKeys">{labels.kept}</option>}
        <option value="confirmedKeys">{labels.confirmed}</option>
      </select>
    </label>
  );
}

/** What confirming and keeping a key do. The general texts are for a key whose own reason the plan does not state. */
function useDecisionLabels(item: PlanItem, key: string, to: string): { confirmed: string; kept?: string } {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const facts = { from: placeOf(item.source.namespaceId), to: placeOf(to) };
  const reason = item.heldKeys.includes(key) ? reasonOfAllKeys(item) : null;
  if (reason === 'no-target-value')
    return { confirmed: t('Use the value from {{from}}', facts), kept: t('Leave it out') };
  if (reason === 'no-source-item') return { confirmed: t('Remove the item'), kept: t('Keep the item') };

  const confirmed = t('Use the value from {{from}}, or remove it if there is none', facts);
  if (item.reason === 'missing-placeholder') return { confirmed };
  return { confirmed, kept: t('Keep it as it is in {{to}}', facts) };
}
