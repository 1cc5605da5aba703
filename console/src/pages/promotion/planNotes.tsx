// What a plan preserves, overwrites and skips.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { localizeMessage } from '../../i18n/serverMessages';
import { sentence } from '../../lib/common/numberAndTimeFormat';
import { joinList } from '../../lib/common/punctuation';
import { type Plan, type PlanItem, targetNameOf } from '../../lib/environments/promotionPlan';
import { namespacePath } from '../../lib/namespaces/settings';
import { revealed } from '../../lib/text/invisibleChars';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { KeyList } from './keyList';

export function PlanNotes({ plan: { items, warnings }, to }: { plan: Plan; to: string }) {
  const { t } = useTranslation();
  const facts = { to: useNamespaceName()(to) };
  const published = items.filter(item => item.change);
  const overwrites = published.some(({ before, change }) => before && before.content !== change?.content);
  const keepsValues = published.some(item => item.keptKeys.length > 0 || item.keepsProviders);
  const unchanged = items.filter(item => item.action === 'unchanged').length;
  const skipped = (reason: PlanItem['reason']): string[] =>
    items.filter(item => item.reason === reason).map(targetNameOf);
  /** With several configs, each list of keys names its config. */
  const byConfig = (keysOf: (item: PlanItem) => string[]): string[] =>
    published.flatMap(item => {
      const keys = keysOf(item);
      return items.length > 1 && keys.length > 0 ? [`${targetNameOf(item)} (${joinList(keys)})`] : keys;
    });
  return (
    <>
      {warnings.map(warning => (
        <p key={warning} className="warn">
          {revealed(sentence(localizeMessage(warning)))}
        </p>
      ))}
      {overwrites && !keepsValues && (
        <p className="second">
          {t(
            'All values in {{to}} are overwritten. To keep a value such as a database address, mark its key as environment-specific.',
            facts,
          )}{' '}
          <Link className="in-text" to={namespacePath(to)}>
            {t('Environment-specific keys')}
          </Link>
        </p>
      )}
      <Note about={t('These environment-specific keys keep their values:')} names={byConfig(item => item.keptKeys)} />
      <Note
        about={t('These Dubbo mappings keep the applications of {{to}}:', facts)}
        names={published.filter(item => item.keepsProviders).map(targetNameOf)}
      />
      {overwrites && keepsValues && <p className="second">{t('All other values in {{to}} are overwritten.', facts)}</p>}
      <Note
        about={t('These environment-specific keys get the values of the source, or are removed:')}
        names={byConfig(item => item.copiedKeys)}
        isWarning
      />
      <Note
        about={t(
          'An earlier scheduled proposal changes these configs, so their environment-specific keys keep its values:',
        )}
        names={published.filter(item => item.earlierProposal && item.keptKeys.length > 0).map(targetNameOf)}
      />
      <Note about={t('Skipped, because they exist in {{to}}:', facts)} names={skipped('exists')} />
      <Note about={t('Skipped, because the source was deleted:')} names={skipped('source-missing')} isWarning />
      <Note about={t('Skipped, because applications write them:')} names={skipped('application-data')} />
      {unchanged > 0 && (
        <p className="second">{t('{{count}} configs are unchanged and will be skipped.', { count: unchanged })}</p>
      )}
    </>
  );
}

function Note({ about, names, isWarning }: { about: string; names: string[]; isWarning?: boolean }) {
  if (names.length === 0) return null;
  return (
    <p className={isWarning ? 'warn' : 'second'}>
      {about} <KeyList keys={names} />
    </p>
  );
}
