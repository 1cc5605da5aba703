// Imports a registry, an SQL dump or a zip file. See docs/guides/import.md for the equivalent command.

import { type FormEvent, useEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useLocation } from 'react-router';
import { post, upload } from '../api/requests';
import { type ErrorField, idsOf } from '../lib/migration/remoteRegistryForm';
import { useRefresh } from '../session';
import { Loaded } from '../ui/queryStates';
import { Field } from '../ui/formField';
import { filterNow } from '../ui/urlFilters';
import { Import as ZipImport } from './configs/zipImport';
import { JOB, useJob } from './import/jobQuery';
import { FROM_FILE } from './import/importLink';
import { Login } from './import/remoteLoginFields';
import { Progress, Report } from './import/report';
import { type FieldError, jobFieldError, requestFieldError } from './import/fieldErrors';

type From = 'nacos' | 'r-nacos' | 'file' | 'dump';

interface Choices {
  from: From;
  url: string;
  user: string;
  password: string;
  /** The `RNACOS_BACKUP_TOKEN` of r-nacos. */
  token: string;
  file: File | null;
  /** The time zone of an SQL dump. */
  timezone: string;
  policy: 'SKIP' | 'OVERWRITE';
  namespaces: string;
  users: boolean;
  /** Whether encrypted configs are stored in plain text. */
  decrypt: boolean;
}

const NOTHING: Choices = {
  from: 'nacos',
  url: '',
  user: '',
  password: '',
  token: '',
  file: null,
  timezone: '',
  policy: 'SKIP',
  namespaces: '',
  users: true,
  decrypt: false,
};

function begin(choices: Choices, dryRun: boolean): Promise<unknown> {
  const { from, url, user, password, token, file, policy, namespaces, users, decrypt } = choices;
  const params = { policy, dryRun, namespaces: idsOf(namespaces), users, decrypt: decrypt && from === 'nacos' };
  if (from === 'file') return upload(JOB, { from: 'r-nacos', ...params }, file!);
  if (from === 'dump') return upload(JOB, { from: 'nacos', timezone: choices.timezone, ...params }, file!);
  const login = from === 'r-nacos' && token ? { remoteToken: token } : { remoteUser: user, remotePassword: password };
  return post(JOB, { from, url: url.trim(), ...login, ...params });
}

export function Import() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const query = useJob();
  const isFromFile = useLocation().state === FROM_FILE;
  const [choices, setChoices] = useState<Choices>({ ...NOTHING, from: isFromFile ? 'dump' : 'nacos' });
  /** A zip file has no namespaces or users, so a dialog asks for its target. */
  const [zip, setZip] = useState<File | null>(null);
  const [busy, setBusy] = useState(false);
  /** The error from starting the job. */
  const [refused, setRefused] = useState<FieldError | null>(null);
  /** The start time of the job that used the current options. */
  const [mine, setMine] = useState(0);
  const form = useRef<HTMLFormElement>(null);

  const job = query.data ?? null;
  const isRunning = job?.state === 'running';
  const isMine = job !== null && mine !== 0 && job.startedMs >= mine;
  const failure = refused ?? (isMine ? jobFieldError(job) : null);
  const field = failure?.field ?? '';
  const words = failure?.message ?? '';
  const about = field && choices.file ? 'address' : field;
  const isPreviewed = isMine && !isRunning && job.report.dryRun && job.state === 'done' && !failure;
  useEffect(() => {
    if (about) form.current?.querySelector<HTMLElement>('[aria-invalid=true]')?.focus();
  }, [about]);

  const choose = (change: Partial<Choices>): void => {
    setChoices({ ...choices, ...change });
    // The previous result applies to the previous options.
    setMine(0);
    setRefused(null);
  };
  const start = (dryRun: boolean): void => {
    setBusy(true);
    setRefused(null);
    const before = job?.startedMs ?? 0;
    begin(choices, dryRun)
      .then(async () => {
        setMine(before + 1);
        await refresh();
      })
      .catch((error: unknown) => setRefused(requestFieldError(error)))
      .finally(() => setBusy(false));
  };
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    start(!isPreviewed);
  };
  return (
    <div className="pad beside">
      <p className="second">
        {t(
          'Copies data from another registry without changing the source. You can repeat the import; unchanged items are skipped.',
        )}{' '}
        {t('To migrate applications one at a time, use')} <Link to="/migration/following">{t('Live sync')}</Link>
      </p>
      <form className="stack" ref={form} onSubmit={submit} aria-label={t('Import')}>
        <Sources from={choices.from} onChoose={from => choose({ from, file: null })} />
        <Registry choices={choices} choose={choose} onZip={setZip} about={about} errorText={words} />
        <Field name={t('If an item exists with different content')}>
          <select
            value={choices.policy}
            onChange={event => choose({ policy: event.target.value as Choices['policy'] })}
          >
            <option value="SKIP">{t('Skip')}</option>
            <option value="OVERWRITE">{t('Overwrite')}</option>
          </select>
        </Field>
        <Field name={t('Only these namespaces')} help={t('IDs, separated by commas. Leave empty for all.')}>
          <input
            className="mono"
            value={choices.namespaces}
            onChange={event => choose({ namespaces: event.target.value })}
          />
        </Field>
        <label className="pick">
          <input type="checkbox" checked={choices.users} onChange={event => choose({ users: event.target.checked })} />
          {t('Include users, roles and permissions')}
        </label>
        {choices.from === 'nacos' && (
          <label className="pick">
            <input
              type="checkbox"
              checked={choices.decrypt}
              onChange={event => choose({ decrypt: event.target.checked })}
            />
            {t('Store encrypted configs in plain text')}
          </label>
        )}
        {about === 'form' && (
          <p className="bad" role="alert">
            {words}
          </p>
        )}
        <div className="row">
          <button type="submit" className="button main" disabled={busy || isRunning}>
            {isPreviewed ? t('Import') : t('Preview')}
          </button>
          {isPreviewed && (
            <button type="button" className="button" disabled={busy} onClick={() => start(true)}>
              {t('Preview again')}
            </button>
          )}
        </div>
      </form>
      <div>
        <Loaded query={query}>
          {now =>
            now && (now.state === 'running' ? <Progress job={now} /> : failure && isMine ? null : <Report job={now} />)
          }
        </Loaded>
      </div>
      {zip && (
        <ZipImport
          zip={zip}
          preset={{ namespaceId: choices.namespaces.trim() || filterNow('namespaceId'), policy: choices.policy }}
          onClose={() => setZip(null)}
        />
      )}
    </div>
  );
}

function Sources({ from, onChoose }: { from: From; onChoose: (from: From) => void }) {
  const { t } = useTranslation();
  const all: [From, string][] = [
    ['nacos', 'Nacos'],
    ['dump', t('SQL dump or zip file')],
    ['r-nacos', 'r-nacos'],
    ['file', t('r-nacos file')],
  ];
  return (
    <fieldset className="segments wraps">
      <legend className="hidden">{t('Import from')}</legend>
      {all.map(([value, name]) => (
        <label key={value}>
          <input type="radio" name="from" checked={from === value} onChange={() => onChoose(value)} />
          {name}
        </label>
      ))}
    </fieldset>
  );
}

interface Fields {
  choices: Choices;
  choose: (change: Partial<Choices>) => void;
  onZip: (zip: File) => void;
  about: ErrorField | '';
  errorText: string;
}

/** Where the other registry is, and the login there. */
function Registry({ choices, choose, onZip, about, errorText }: Fields) {
  const { t } = useTranslation();
  const chooseFile = (input: HTMLInputElement): void => {
    const file = input.files?.[0] ?? null;
    if (file === null || !/\.zip$/i.test(file.name)) return choose({ file });
    input.value = '';
    choose({ file: null });
    onZip(file);
  };
  if (choices.from === 'dump') {
    return (
      <>
        <Field
          name={t('Dump of the Nacos database, or exported configs')}
          help={t('A .sql file from your project or from mysqldump, or a .zip file from Nacos, r-nacos or rnacos.')}
          error={errorText}
        >
          <input
            key="dump"
            type="file"
            required
            aria-invalid={about === 'address'}
            onChange={event => chooseFile(event.target)}
          />
        </Field>
        <Field name={t('Time zone of the history')} help={t('For example, Asia/Shanghai. Leave empty for UTC.')}>
          <input
            className="mono"
            value={choices.timezone}
            onChange={event => choose({ timezone: event.target.value })}
          />
        </Field>
      </>
    );
  }
  if (choices.from === 'file') {
    return (
      <Field
        name={t('r-nacos export file')}
        help={t(
          'Export it from the r-nacos console. For a SQLite file or data directory, run rnacos import r-nacos FILE.',
        )}
        error={errorText}
      >
        {/* With a key: a file field keeps no value from another field. */}
        <input
          key="file"
          type="file"
          required
          aria-invalid={about === 'address'}
          onChange={event => choose({ file: event.target.files?.[0] ?? null })}
        />
      </Field>
    );
  }
  const isBackup = choices.from === 'r-nacos' && choices.token !== '';
  const loginError = about === 'login' ? errorText : '';
  return (
    <>
      <Field
        name={t('Address')}
        help={t('For example, http://10.0.0.1:8848. It must be reachable from this cluster.')}
        error={about === 'address' ? errorText : ''}
      >
        <input
          className="mono"
          required
          inputMode="url"
          value={choices.url}
          aria-invalid={about === 'address'}
          onChange={event => choose({ url: event.target.value })}
        />
      </Field>
      {!isBackup && <Login {...choices} choose={choose} error={loginError} />}
      {choices.from === 'r-nacos' && (
        <Field
          name={t('Backup token')}
          help={t(
            'RNACOS_BACKUP_TOKEN of r-nacos. With this token, users, history and descriptions are also imported.',
          )}
          error={isBackup ? loginError : ''}
        >
          <input
            type="password"
            autoComplete="off"
            value={choices.token}
            aria-invalid={isBackup && about === 'login'}
            onChange={event => choose({ token: event.target.value })}
          />
        </Field>
      )}
    </>
  );
}
