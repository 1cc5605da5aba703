import type { UseQueryResult } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { ApiError } from '../api/requests';
import { formatClockTime } from '../lib/common/numberAndTimeFormat';
import { punct } from '../lib/common/punctuation';

/** Loading, error and empty states. */
export function Loaded<T>({
  query,
  empty,
  children,
}: {
  query: UseQueryResult<T>;
  empty?: (data: T) => ReactNode;
  children: (data: T) => ReactNode;
}) {
  const { t } = useTranslation();
  const { data, error } = query;
  if (data === undefined) {
    if (error) return <Failed error={error} again={() => void query.refetch()} />;
    return <Bones label={t('Loading')} />;
  }
  return (
    <>
      {error && (
        <div className="note warn" role="status">
          <p>
            <strong>{t('Data may be outdated.')}</strong>{' '}
            {t('Last updated at {{time}}.', { time: formatClockTime(new Date(query.dataUpdatedAt)) })} {error.message}
          </p>
          <button type="button" className="button" onClick={() => void query.refetch()}>
            {t('Retry')}
          </button>
        </div>
      )}
      {empty?.(data) || children(data)}
    </>
  );
}

/** Shown after a delay, to avoid flicker on fast responses. */
function Bones({ label }: { label: string }) {
  return (
    <div className="wait pad stack" role="status" aria-label={label}>
      {[60, 80, 48, 72].map(width => (
        <span key={width} className="bone" style={{ width: `${width}%`, height: 12 }} />
      ))}
    </div>
  );
}

/** A one-line notice for a section with missing or stale data. */
export function Missing({ query, children }: { query: UseQueryResult<unknown>; children: ReactNode }) {
  const { t } = useTranslation();
  if (!query.error) return null;
  return (
    <div className="note warn" role="status">
      <p>
        <strong>{children}</strong> {query.error.message}
      </p>
      <button type="button" className="button" onClick={() => void query.refetch()}>
        {t('Retry')}
      </button>
    </div>
  );
}

export function Failed({ error, again }: { error: Error; again?: () => void }) {
  const { t } = useTranslation();
  const refusal = error instanceof ApiError ? error : null;
  const title = refusal?.isForbidden ? t('Access denied') : t('Failed to load');
  const help = refusal?.isForbidden ? t('An administrator can grant you permission under Access.') : error.message;
  return (
    <div className="empty" role="alert">
      <h3>{title}</h3>
      <p className="second">{help}</p>
      {again && (
        <div className="row">
          <button type="button" className="button main" onClick={again}>
            {t('Retry')}
          </button>
        </div>
      )}
      {refusal && refusal.status > 0 && (
        <p className="help">
          {formatClockTime(refusal.at)}
          {punct(', ')}
          {refusal.status}
        </p>
      )}
    </div>
  );
}

export function Empty({ title, about, children }: { title: string; about?: string; children?: ReactNode }) {
  return (
    <div className="empty">
      <h3>{title}</h3>
      {about && <p className="second">{about}</p>}
      {children && <div className="row">{children}</div>}
    </div>
  );
}
