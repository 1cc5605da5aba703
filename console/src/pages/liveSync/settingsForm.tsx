// The form that starts live sync or edits its settings.

import { type FormEvent, useEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { post } from '../../api/requests';
import type { PathOf, ResponseOf } from '../../api/schema';
import type { Plan, Status } from '../../lib/migration/liveSync';
import { punct } from '../../lib/common/punctuation';
import { idsOf } from '../../lib/migration/remoteRegistryForm';
import { useRefresh } from '../../session';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Login } from '../import/remoteLoginFields';
import { type FieldError, requestFieldError } from '../import/fieldErrors';
import { PlannedWrites } from './plannedWrites';
import { FOLLOW } from './statusQuery';

/** With `now`, the form edits the running sync. */
export function SyncForm({ now, takeOver = false, onDone }: { now?: Status; takeOver?: boolean; onDone?: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [typed, setTyped] = useState({
    url: now?.url ?? '',
    user: now?.user ?? '',
    password: '',
    configs: now?.decides ?? 'theirs',
    namespaces: now?.namespaces.join(', ') ?? '',
    takeOver,
    decrypt: now?.decrypts ?? false,
  });
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState<FieldError | null>(null);
  const [plan, setPlan] = useState<Plan | null>(null);
  const form = useRef<HTMLFormElement>(null);
  const isTaken = failure?.reason === 'already-syncing';
  const about = failure && !isTaken ? failure.field : '';
  const words = failure?.message ?? '';
  useEffect(() => {
    if (about) form.current?.querySelector<HTMLElement>('[aria-invalid=true]')?.focus();
  }, [about, failure]);
  const change = (change: Partial<typeof typed>): void => setTyped({ ...typed, ...change });
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    // Other namespaces and a takeover start with a first sync, whose writes need a review.
    const hasSameScope = typed.namespaces === now?.namespaces.join(', ') && !typed.takeOver;
    if (hasSameScope || now?.isReadOnly) void begin(false);
    else void send(`${FOLLOW}/plan`, setPlan);
  };
  /** Errors are shown beside their fields. */
  const send = <Path extends PathOf<'post'>>(
    path: Path,
    then: (answer: ResponseOf<'post', Path>) => unknown,
    confirmed = false,
  ): Promise<unknown> => {
    setBusy(true);
    setFailure(null);
    const { url, user, password, configs, namespaces, takeOver, decrypt } = typed;
    return post(path, {
      url: url.trim(),
      remoteUser: user.trim(),
      remotePassword: password,
      decrypt,
      configs,
      namespaces: idsOf(namespaces),
      takeOver,
      confirmed,
      readOnly: now?.isReadOnly ?? false,
    })
      .then(then)
      .catch((error: unknown) => setFailure(requestFieldError(error)))
      .finally(() => setBusy(false));
  };
  const begin = (confirmed: boolean): Promise<unknown> => send(FOLLOW, () => refresh().then(onDone), confirmed);
  return (
    <form className="stack" ref={form} onSubmit={submit} aria-label={t('Sync with another registry')}>
      <Field
        name={t('Address')}
        help={t(
          'For example, http://10.0.0.1:8848. Separate multiple nodes with commas. They must be reachable from this cluster.',
        )}
        error={about === 'address' ? words : ''}
      >
        <input
          className="mono"
          required
          inputMode="url"
          value={typed.url}
          aria-invalid={about === 'address'}
          onChange={event => change({ url: event.target.value })}
        />
      </Field>
      <Login
        {...typed}
        isAgain={!!now?.user && typed.user !== ''}
        choose={change}
        error={about === 'login' ? words : ''}
      />
      {!now?.isReadOnly && (
        <Field name={t('Conflict resolution')}>
          <select value={typed.configs} onChange={event => change({ configs: event.target.value })}>
            <option value="theirs">{t('the remote registry wins')}</option>
            <option value="ours">{t('this cluster wins')}</option>
          </select>
        </Field>
      )}
      <Field name={t('Only these namespaces')} help={t('IDs, separated by commas. Leave empty for all.')}>
        <input
          className="mono"
          value={typed.namespaces}
          onChange={event => change({ namespaces: event.target.value })}
        />
      </Field>
      {!now?.isReadOnly && (
        <label className="pick">
          <input
            type="checkbox"
            checked={typed.decrypt}
            onChange={event => change({ decrypt: event.target.checked })}
          />
          {t('Store encrypted configs in plain text')}
        </label>
      )}
      {!takeOver && (isTaken || typed.takeOver) && (
        <div className="stack" role="alert">
          <p>{t('Another rnacos cluster already syncs with that registry. Only one cluster can do so at a time.')}</p>
          <label className="pick">
            <input
              type="checkbox"
              checked={typed.takeOver}
              onChange={event => change({ takeOver: event.target.checked })}
            />
            {t('Sync from this cluster instead, and pause the other one')}
          </label>
        </div>
      )}
      {about === 'form' && (
        <p className="bad" role="alert">
          {words}
        </p>
      )}
      <div className="row">
        <button type="submit" className="button main" disabled={busy || (isTaken && !typed.takeOver)}>
          {busy ? t('Connecting…') : now ? t('Save') : t('Start sync…')}
        </button>
        {onDone && (
          <button type="button" className="button" onClick={onDone}>
            {t('Cancel')}
          </button>
        )}
      </div>
      {plan && (
        <FormDialog
          title={t('Sync with {{url}}?', { url: typed.url.trim() })}
          action={t('Start sync')}
          onClose={() => setPlan(null)}
          onDo={() => begin(true)}
        >
          <PlannedWrites plan={plan} />
          <p>
            {t('On conflict:')} {typed.configs === 'ours' ? t('this cluster wins') : t('the remote registry wins')}
            {punct('.')} <span className="second">{t('The overwritten version is in the history of the config.')}</span>
          </p>
        </FormDialog>
      )}
    </form>
  );
}
