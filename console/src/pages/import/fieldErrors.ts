import i18next from 'i18next';
import { type ErrorReason, reasonOf } from '../../api/requests';
import { localizeMessage } from '../../i18n/serverMessages';
import { type Job, failureOf } from '../../lib/migration/importJobs';
import { errorFieldOf, type ErrorField } from '../../lib/migration/remoteRegistryForm';

export interface FieldError {
  field: ErrorField;
  reason: ErrorReason | null;
  message: string;
}

/** Assigns a failed request to a form field. */
export function requestFieldError(error: unknown): FieldError {
  const reason = reasonOf(error);
  return { field: errorFieldOf(reason), reason, message: error instanceof Error ? error.message : String(error) };
}

/** Assigns the failure of a job to a form field; `null` if the job has read its source. */
export function jobFieldError(job: Job): FieldError | null {
  const failure = failureOf(job);
  if (!failure) return null;

  const reason = job.reason ?? null;
  const field = errorFieldOf(reason);
  const why = localizeMessage(failure);
  const message = field === 'login' ? i18next.t('The remote registry rejected the login: {{why}}', { why }) : why;
  return { field, reason, message };
}
