import { useTranslation } from 'react-i18next';
import { formatTimeWithSeconds, fullTimestamp, formatTime } from '../lib/common/numberAndTimeFormat';

/** `isExact`: to the second. */
export function Time({ ms, isExact = false }: { ms: number; isExact?: boolean }) {
  const { i18n } = useTranslation();
  return (
    <time dateTime={ms ? new Date(ms).toISOString() : ''} title={fullTimestamp(ms)} className="nowrap">
      {(isExact ? formatTimeWithSeconds : formatTime)(ms, i18n.language)}
    </time>
  );
}
