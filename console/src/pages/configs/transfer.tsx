// Configs into and out of files and namespaces: the dialogs for importing a zip file, and for copying.

import { Suspense, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { type ConfigHit, Refusal, postJson, upload } from '../../api';
import { inOwnWords } from '../../i18n/server';
import { AI_GROUPS } from '../../lib/ai';
import { useNamespaceSettings } from '../../lib/namespaces';
import { part } from '../../lib/part';
import { type Released, isApprovalText } from '../../lib/release';
import { useNamespaces, useRights } from '../../session';
import { NamespaceOptions, useNamespaceName } from '../../ui/namespace';
import { Field, FormDialog, useFilters } from '../../ui/parts';
import { Release, type ReleaseProps } from '../../ui/release';
import { FromNacos } from '../import/link';

const Bring = part(() => import('../stages/bring'), 'Bring');

/** Namespaces into which this user may write something, or with `whole` everything, and the one to begin with. */
function useWritable(whole = false) {
  const { data = [] } = useNamespaces();
  const rights = useRights();
  const [filter] = useFilters();
  const own = data.filter(one => (whole ? rights.all('w', 'config', one.namespace) : rights.any('w', 'config', one.namespace)));
  return { own, first: (own.find(one => one.namespace === (filter('namespaceId') || 'public')) ?? own[0])?.namespace };
}

export function NamespaceField({ label }: { label: string }) {
  const { own, first } = useWritable();
  return (
    <Field name={label}>
      <select key={first} name="namespaceId" required defaultValue={first}>
        <NamespaceOptions of={own} />
      </select>
    </Field>
  );
}

interface Item {
  dataId: string;
  group: string;
  message?: string;
}

interface Transferred extends Released {
  succCount: number;
  skipCount?: number;
  skipData?: Item[];
  failData?: Item[];
  warnData?: Item[];
  plannedData?: Item[];
  unrecognizedData?: { itemName: string }[];
}

/** The server refuses each config by itself. If a rule is the reason, the whole release needs another route. */
function unlessRuled(told: Transferred): Transferred {
  const ruled = told.failData?.find(one => isApprovalText(one.message ?? ''));
  if (ruled) throw new Refusal(403, ruled.message!);
  return told;
}

interface Goal {
  namespaceId: string;
  policy: string;
}

function GoalFields({ label, goal, onChange }: { label: string; goal: Goal; onChange: (goal: Goal) => void }) {
  const { t } = useTranslation();
  const { own } = useWritable(true);
  return (
    <>
      <Field name={label}>
        <select required value={goal.namespaceId} onChange={event => onChange({ ...goal, namespaceId: event.target.value })}>
          {goal.namespaceId === '' && <option value="" />}
          <NamespaceOptions of={own} />
        </select>
      </Field>
      <Field name={t('What exists already')}>
        <select value={goal.policy} onChange={event => onChange({ ...goal, policy: event.target.value })}>
          <option value="SKIP">{t('stays as it is')}</option>
          <option value="OVERWRITE">{t('is overwritten')}</option>
          <option value="ABORT">{t('stop at the first one')}</option>
        </select>
      </Field>
    </>
  );
}

/** Configs that a list names. */
const LISTED_MAX = 200;

function Outcome({ done, planned }: { done: Transferred; planned: boolean }) {
  const { t } = useTranslation();
  const actions: Partial<Record<string, string>> = { 'create': t('new'), 'overwrite': t('is overwritten'), 'same content': t('same text') };
  const named = (all: Item[] = [], more: (message: string) => string | undefined = inOwnWords): string[] =>
    all.map(({ group, dataId, message }) => [`${group} / ${dataId}`, message && more(message)].filter(Boolean).join(': '));
  const lists = [
    { title: t('Would be written'), items: named(done.plannedData, action => actions[action]) },
    { title: t('With a syntax error'), items: named(done.warnData) },
    { title: t('Left as they are'), items: named(done.skipData) },
    { title: planned ? t('Would be refused') : t('Could not be written'), items: named(done.failData) },
    { title: t('Not understood in the file'), items: (done.unrecognizedData ?? []).map(one => one.itemName) },
  ];
  return (
    <div role="status" className="stack">
      {!planned && <p>{t('{{count}} configs were written.', { count: done.succCount })}</p>}
      {lists
        .filter(list => list.items.length > 0)
        .map(list => (
          <details key={list.title} open={list.items.length <= 10}>
            <summary>
              {list.title}: {list.items.length}
            </summary>
            <ul className="mono">
              {list.items.slice(0, LISTED_MAX).map((item, at) => (
                <li key={at}>{item}</li>
              ))}
              {list.items.length > LISTED_MAX && <li>{t('and {{count}} more', { count: list.items.length - LISTED_MAX })}</li>}
            </ul>
          </details>
        ))}
    </div>
  );
}

/** The release of an import or a copy. What could not be written is listed afterwards. */
function Transfer({ send, onClose, ...rest }: ReleaseProps<Transferred> & Required<Pick<ReleaseProps<Transferred>, 'send'>>) {
  const { t } = useTranslation();
  const [left, setLeft] = useState<Transferred | null>(null);
  const failed = useRef<Transferred | null>(null);
  if (left) {
    return (
      <FormDialog title={rest.title} action={t('Close')} isDone onClose={onClose} onDo={() => Promise.resolve()}>
        <Outcome done={left} planned={false} />
      </FormDialog>
    );
  }
  return (
    <Release
      {...rest}
      send={route => send(route).then(unlessRuled)}
      preview={dry => <Outcome done={dry} planned />}
      onDone={({ answer, isProposed }) => (failed.current = !isProposed && answer.failData ? answer : null)}
      onClose={() => (failed.current ? setLeft(failed.current) : onClose())}
    />
  );
}

export function Import({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation();
  const { first = '' } = useWritable(true);
  const [chosen, setGoal] = useState<Goal>();
  /** `turn` tells a file from an earlier one with the same name. */
  const [{ file, turn }, setFile] = useState<{ file?: File; turn: number }>({ turn: 0 });
  const goal = chosen ?? { namespaceId: first, policy: 'SKIP' };
  const { mayDiffer } = useNamespaceSettings()(goal.namespaceId);
  return (
    <Transfer
      title={t('Import configs')}
      action={t('Import')}
      send={route => upload<Transferred>('v3/console/cs/config/import', { ...goal, ...route, withRelease: true }, file!)}
      asked={[turn, goal]}
      isReady={file !== undefined && goal.namespaceId !== ''}
      done={({ succCount: count }) => t('{{count}} configs were written.', { count })}
      onClose={onClose}
    >
      <Field name={t('Zip file')} help={t('An export of Nacos, r-nacos or rnacos.')}>
        <input type="file" accept=".zip" required onChange={event => setFile({ file: event.target.files?.[0], turn: turn + 1 })} />
      </Field>
      <GoalFields label={t('Into namespace')} goal={goal} onChange={setGoal} />
      {goal.policy === 'OVERWRITE' && mayDiffer.length > 0 && <p className="warn">{t('An import overwrites the keys that may differ, too: {{keys}}', { keys: mayDiffer.join(', ') })}</p>}
      <FromNacos isLine />
    </Transfer>
  );
}

export function Copy({ chosen, onClose }: { chosen: ConfigHit[]; onClose: () => void }) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const [goal, setGoal] = useState<Goal>({ namespaceId: '', policy: 'SKIP' });
  const [brings, setBrings] = useState(false);
  const ids = chosen.map(({ id }) => ({ configId: id }));
  // Overwriting shows the differences first, and keeps the keys that may differ. Only the server can copy what stores an AI entry.
  const overwrites = goal.policy === 'OVERWRITE' && !chosen.some(one => AI_GROUPS[one.groupName]);
  if (brings) {
    return (
      <Suspense>
        <Bring names={chosen} to={goal.namespaceId} onClose={onClose} />
      </Suspense>
    );
  }
  return (
    <Transfer
      title={t('Copy {{count}} configs', { count: chosen.length })}
      action={overwrites ? t('Continue') : t('Copy')}
      onNext={overwrites ? () => setBrings(true) : undefined}
      send={route => postJson<Transferred>('v3/console/cs/config/clone', { targetNamespaceId: goal.namespaceId, policy: goal.policy, ...route, withRelease: true }, ids)}
      asked={goal}
      isReady={goal.namespaceId !== ''}
      done={({ succCount: count }) => t('{{count}} configs were copied to {{place}}.', { count, place: place(goal.namespaceId) })}
      onClose={onClose}
    >
      <GoalFields label={t('To namespace')} goal={goal} onChange={setGoal} />
    </Transfer>
  );
}
