// Since when a service has problems, and what was changed just before.

import { useTranslation } from 'react-i18next';
import type { Lost, ServiceHit } from '../../api';
import { useNotes } from '../../lib/notes';
import { Time } from '../../ui/parts';
import { Cause } from '../service/cause';
import { idOf } from './lost';

/** Of so many of the latest lost services, the page looks for a cause. */
const LOST_MAX = 3;

/** `failing`: the only service with problems. */
export function JustBefore({ failing, lost }: { failing?: ServiceHit; lost: Lost[] }) {
  const { t } = useTranslation();
  const sinceMs = useNotes(failing ? [failing] : [])?.[0]?.failingSinceMs;
  const nameOf = ({ namespaceId, groupName, name }: ServiceHit | Lost) => ({ namespaceId, groupName, serviceName: name });
  if (!failing) return lost.slice(0, LOST_MAX).map(one => <Cause key={idOf(one)} service={nameOf(one)} sinceMs={one.atMs} read={one.configs} isNamed={lost.length > 1} />);
  if (!sinceMs) return null;
  return (
    <>
      <p className="bar second">
        {t('Unhealthy since')} <Time ms={sinceMs} />
      </p>
      <Cause service={nameOf(failing)} sinceMs={sinceMs} />
    </>
  );
}
