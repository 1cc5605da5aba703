// Lists the writes of the first comparison before the sync starts.

import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../../i18n/serverMessages';
import type { Plan, PlannedWrite } from '../../lib/migration/liveSync';

/** Number of writes that are listed for each side. `rnacos follow nacos --dry-run` lists all. */
const LISTED_MAX = 200;

export function PlannedWrites({ plan }: { plan: Plan }) {
  const { t } = useTranslation();
  return (
    <>
      {!plan.hasBase && (
        <p className="warn">
          {t(
            'No import has recorded a sync base with this registry. Items that exist on only one side are treated as new, even if they were deleted on the other side.',
          )}
        </p>
      )}
      {plan.warnings.map(warning => (
        <p className="warn" key={warning}>
          {localizeMessage(warning)}
        </p>
      ))}
      <Writes
        title={t('Writes to the remote registry: {{number}}', { number: plan.there.length })}
        writes={plan.there}
        open
      />
      <Writes
        title={t('Writes to this cluster: {{number}}', { number: plan.here.length })}
        writes={plan.here}
        open={plan.here.some(write => write.needsConfirmation)}
      />
    </>
  );
}

function Writes({ title, writes, open }: { title: string; writes: PlannedWrite[]; open?: boolean }) {
  const { t } = useTranslation();
  if (writes.length === 0) return <p>{title}</p>;
  const actions: Record<string, string> = { create: t('Create'), update: t('Update'), delete: t('Delete') };
  return (
    <details open={open}>
      <summary>{title}</summary>
      <ul>
        {writes.slice(0, LISTED_MAX).map(({ item, action, isConflict }) => (
          <li key={item}>
            {actions[action]} <span className="mono">{item}</span> {isConflict && <strong>{t('Conflict')}</strong>}
          </li>
        ))}
        {writes.length > LISTED_MAX && <li>…</li>}
      </ul>
    </details>
  );
}
