// How far an import is, and what it has done.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { remove } from '../../api/requests';
import { localizeMessage } from '../../i18n/serverMessages';
import {
  type ItemKind,
  type Job,
  type Outcome,
  type Row,
  byKind,
  pathOfItem,
  percentOf,
} from '../../lib/migration/importJobs';
import { joinList, punct } from '../../lib/common/punctuation';
import { useRefresh } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { Time } from '../../ui/timestamp';
import { JOB } from './jobQuery';

const isOfUser = (what: string): boolean => /^(user|role) /.test(what);

/** Lists up to this length are open at first. */
const OPEN_MAX = 5;
/** Number of names below a notice. */
const NAMES_MAX = 20;

export function Progress({ job }: { job: Job }) {
  const { t } = useTranslation();
  const attempt = useBackgroundAction();
  const refresh = useRefresh();
  const percent = percentOf(job);
  return (
    <section className="stack" aria-label={t('Progress')}>
      <h2>
        {job.report.dryRun
          ? t('Reading {{source}}', { source: job.source })
          : t('Importing from {{source}}', { source: job.source })}
      </h2>
      <div className="progress" role="progressbar" aria-label={t('Progress')} aria-valuenow={percent ?? undefined}>
        <i style={{ width: `${percent ?? 0}%` }} />
      </div>
      <p className="second">
        {percent === null
          ? t('{{count}} items', { count: job.taken })
          : t('{{done}} of {{all}} configs', { done: job.configs, all: job.configsExpected })}
      </p>
      <div className="row">
        <button type="button" className="button" onClick={() => void attempt(() => remove(JOB).then(refresh))}>
          {job.report.dryRun ? t('Cancel preview') : t('Cancel import')}
        </button>
      </div>
    </section>
  );
}

export function Report({ job }: { job: Job }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const {
    dryRun,
    counts,
    items = [],
    leftOut = [],
    onlyInTarget = [],
    notices = [],
    brokenOff,
    differing,
  } = job.report;
  const rows = (outcome: Outcome): Row[] =>
    items.filter(one => one.outcome === outcome).map(one => ({ what: one.item, why: one.why }));
  const done = [
    { title: dryRun ? t('To be created') : t('Created'), count: counts.created ?? 0, rows: rows('created') },
    { title: t('Unchanged'), count: counts.equal ?? 0, rows: rows('equal') },
  ].filter(list => list.count > 0);
  const complaints = [
    { title: dryRun ? t('To be overwritten') : t('Overwritten'), count: counts.changed ?? 0, rows: rows('changed') },
    {
      title: dryRun ? t('Cannot be imported') : t('Failed to import'),
      count: counts.refused ?? 0,
      rows: rows('refused'),
    },
    { title: t('Skipped (different content)'), count: counts.kept ?? 0, rows: rows('kept') },
    { title: t('Not imported'), count: job.leftOut, rows: leftOut },
    { title: t('Only in this cluster'), count: onlyInTarget.length, rows: onlyInTarget },
  ].filter(list => list.count > 0);
  const passwords = notices.find(notice => notice.topic === 'publicPasswords');
  const otherNotices = notices.filter(notice => notice !== passwords);
  const refusedConfigs = rows('refused').filter(row => row.what.startsWith('config '));
  const isEmpty = done.length + complaints.length === 0;
  const isCancelled = job.state === 'cancelled';
  const cancellation = dryRun
    ? t('The preview was canceled, so it is incomplete.')
    : t('The import was canceled. Imported items are kept, and a new import continues from there.');
  const interruption = dryRun
    ? t('The preview was interrupted, so it is incomplete.')
    : t('The import was interrupted. A new import continues from there.');
  return (
    <section className="stack" aria-label={t('Report')}>
      <h2>
        {dryRun
          ? t('Preview of {{source}}', { source: job.source })
          : t('Import from {{source}}', { source: job.source })}
      </h2>
      <p className="second">
        <Time ms={job.endedMs} />
        {dryRun && <> · {t('Nothing was written.')}</>}
      </p>
      {passwords && (
        <div className="note bad" role="alert">
          <p>
            <strong>{localizeMessage(passwords.text)}</strong>
            <br />
            {joinList(passwords.names.map(localizeMessage))}
          </p>
        </div>
      )}
      {isCancelled && <Warning text={cancellation} />}
      {brokenOff && <Warning text={`${interruption} ${localizeMessage(brokenOff)}`} />}
      {items.some(one => one.reason === 'approval-required') && (
        <Warning
          text={t(
            'An approval rule applies, and only a zip file can be proposed. Import a zip file, or relax the rule during the import.',
          )}
        />
      )}
      {isEmpty && !brokenOff && !isCancelled && <p>{t('The source contains no data.')}</p>}
      {otherNotices.length > 0 && <Notices notices={otherNotices} />}
      {complaints.map(list => (
        <List key={list.title} {...list} isOpen />
      ))}
      {[...items.filter(one => one.outcome === 'refused').map(one => one.item), ...leftOut.map(one => one.what)].some(
        isOfUser,
      ) && (
        <div className="note" role="status">
          <p>
            {t('Create the users that were not imported, with new passwords. Then import again to assign their roles.')}
          </p>
          <Link className="button" to="/access">
            {t('Open users')}
          </Link>
        </div>
      )}
      {differing && job.configs > 0 && <Comparison job={job} differing={differing} />}
      {done.map(list => (
        <List key={list.title} {...list} />
      ))}
      {!dryRun && job.configs > refusedConfigs.length && (
        <div className="row">
          <Link className="button main" to="/configs" onClick={() => void refresh()}>
            {t('Open the imported configs')}
          </Link>
        </div>
      )}
    </section>
  );
}

function Notices({ notices }: { notices: NonNullable<Job['report']['notices']> }) {
  const { t } = useTranslation();
  return (
    <section className="stack" aria-label={t('Before you migrate')}>
      <h3>{t('Before you migrate')}</h3>
      <ul className="bullets">
        {notices.map(({ topic, text, count, names }) => (
          <li key={topic}>
            {localizeMessage(text)}
            {count > 0 && (
              <p className="help">
                {joinList(names.slice(0, NAMES_MAX).map(localizeMessage))}
                {count > NAMES_MAX && <> · {t('{{count}} more', { count: count - NAMES_MAX })}</>}
              </p>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}

function Warning({ text }: { text: string }) {
  return (
    <div className="note warn" role="status">
      <p>{text}</p>
    </div>
  );
}

/** `isOpen`: it is expanded at first. */
function List({ title, count, rows, isOpen = false }: { title: string; count: number; rows: Row[]; isOpen?: boolean }) {
  const { t } = useTranslation();
  const names: Record<ItemKind, string> = {
    config: t('Configs'),
    variant: t('Gray versions'),
    namespace: t('Namespaces'),
    service: t('Services'),
    instance: t('Instances'),
    prompt: t('Prompts'),
    skill: t('Skills'),
    user: t('Users'),
    role: t('Roles'),
    permission: t('Permissions'),
    other: t('Other'),
  };
  if (rows.length === 0) {
    return (
      <p>
        {title}
        {punct(': ')}
        {count}
      </p>
    );
  }
  return (
    <details className="outcome" open={isOpen}>
      <summary>
        {title}
        {punct(': ')}
        {count}
      </summary>
      {byKind(rows).map(({ kind, count: many, reasons }) => (
        <details key={kind} open={many <= OPEN_MAX}>
          <summary>
            {names[kind]}
            {punct(': ')}
            {many}
          </summary>
          {reasons.map(([why, items]) => (
            <div key={why}>
              <ul className="bullets">
                {items.map((what, at) => (
                  <li key={at}>
                    <Item text={what} />
                  </li>
                ))}
              </ul>
              {why && <p className="help">{localizeMessage(why)}</p>}
            </div>
          ))}
        </details>
      ))}
      {rows.length < count && <p className="second">{t('{{count}} more', { count: count - rows.length })}</p>}
    </details>
  );
}

function Item({ text }: { text: string }) {
  const path = pathOfItem(text);
  return path ? <Link to={path}>{localizeMessage(text)}</Link> : localizeMessage(text);
}

/** Whether the configs are really equal now, as the server has found by their MD5s. */
function Comparison({ job, differing }: { job: Job; differing: string[] }) {
  const { t } = useTranslation();
  if (job.differing === 0) {
    return (
      <div className="note good" role="status">
        <p>{t('All {{count}} configs have the same content on both sides.', { count: job.configs })}</p>
      </div>
    );
  }
  return (
    <List
      title={t('Configs that differ from the source')}
      isOpen
      count={job.differing}
      rows={differing.map(name => ({ what: `config ${name}`, why: '' }))}
    />
  );
}
