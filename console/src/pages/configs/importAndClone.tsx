// Configs into and out of files and namespaces: the dialogs for importing a zip file, and for copying.

import { useQuery } from '@tanstack/react-query';
import { type ReactNode, Suspense, useId, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import type { ConfigHit, Namespace } from '../../api/configTypes';
import { ApiError, postJson, upload } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { AI_GROUPS } from '../../lib/ai/entries';
import { configIn, encryptedConfigsWithoutKey } from '../../lib/configs/zipArchive';
import { attributesOf } from '../../lib/configs/attributes';
import { useNamespaceSettings } from '../../lib/namespaces/settings';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { nameOf, fetchNewestVersion } from '../../lib/configs/publishedVersions';
import { joinList, punct } from '../../lib/common/punctuation';
import { type Version, changeOf } from '../../lib/configs/releases';
import { ReviewedOverwrites } from '../../lib/configs/reviewedOverwrites';
import { inNamespace } from '../../lib/navigation/paths';
import { useNamespaces, useRights, useSession } from '../../session';
import { Loaded } from '../../ui/queryStates';
import { NamespaceOptions, useNamespaceName } from '../../ui/namespaceLabels';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { useFilters } from '../../ui/urlFilters';
import { Release, type ReleaseProps } from '../../ui/release';
import { Preview } from '../../ui/release/preview';
import { NewNamespace } from '../namespaces/createAndRename';
import { RenamedClone } from './cloneWithNewName';

const Promote = lazyComponent(() => import('../compareNamespaces/promoteDialog'), 'Promote');

/** Namespaces into which this user may write something, or with `whole` everything, and the one to begin with. */
function useWritable(whole = false) {
  const { data = [] } = useNamespaces();
  const rights = useRights();
  const [filter] = useFilters();
  const own = data.filter(one =>
    whole ? rights.all('w', 'config', one.namespace) : rights.any('w', 'config', one.namespace),
  );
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

type Item = Schemas['TransferredConfig'];

type Transferred = Schemas['TransferResult'];

/** The server rejects configs individually. If an approval rule is the cause, the whole release needs another mode. */
function unlessRuled(result: Transferred): Transferred {
  const ruled = result.failData?.find(one => one.reason === 'approval-required');
  if (ruled) throw new ApiError({ status: 403, reason: ruled.reason, message: ruled.message ?? '' });
  return result;
}

interface Goal {
  namespaceId: string;
  policy: string;
}

/** `canStop`: "stop at the first one" is a choice. */
function GoalFields({
  label,
  among,
  goal,
  canStop = true,
  onlyNew = false,
  onChange,
}: {
  label: string;
  among: Namespace[];
  goal: Goal;
  canStop?: boolean;
  onlyNew?: boolean;
  onChange: (goal: Goal) => void;
}) {
  const { t } = useTranslation();
  return (
    <>
      <Field name={label}>
        <select
          required
          value={goal.namespaceId}
          onChange={event => onChange({ ...goal, namespaceId: event.target.value })}
        >
          {goal.namespaceId === '' && <option value="" />}
          <NamespaceOptions of={among} />
        </select>
      </Field>
      <Field name={t('If a config exists')}>
        <select
          disabled={onlyNew}
          value={onlyNew ? 'SKIP' : goal.policy}
          onChange={event => onChange({ ...goal, policy: event.target.value })}
        >
          <option value="SKIP">{t('Skip')}</option>
          <option value="OVERWRITE">{t('Overwrite')}</option>
          {canStop && <option value="ABORT">{t('Abort')}</option>}
        </select>
      </Field>
    </>
  );
}

/** Configs that a list names. */
const LISTED_MAX = 200;

/** The target namespace of an overwrite, and a loader for each config's new content. */
interface Incoming {
  namespaceId: string;
  read: (item: Item) => Promise<Version>;
  reviewed?: ReviewedOverwrites;
}

/** The existing configs that the user does not want to overwrite, each as `GROUP/DATA_ID`. */
interface Exclusions {
  names: string[];
  onChange: (names: string[]) => void;
}

function ExclusionButton({ item, exclusions: { names, onChange } }: { item: Item; exclusions: Exclusions }) {
  const { t } = useTranslation();
  const name = `${item.group}/${item.dataId}`;
  const isExcluded = names.includes(name);
  const toggle = (): void => onChange(isExcluded ? names.filter(one => one !== name) : [...names, name]);
  return (
    <>
      {' '}
      <button type="button" className="button plain" onClick={toggle}>
        {isExcluded ? t('Overwrite instead') : t('Skip instead')}
      </button>
    </>
  );
}

/** Reads both versions only when the user asks for the diff. */
function Overwritten({ item, incoming: { namespaceId, read, reviewed } }: { item: Item; incoming: Incoming }) {
  const { t } = useTranslation();
  const id = useId();
  const [shows, setShows] = useState(false);
  const name = { namespaceId, groupName: item.group, dataId: item.dataId };
  const queryFn = async () => {
    const [now, { content, attributes }] = await Promise.all([fetchNewestVersion(name), read(item)]);
    reviewed?.recordDiff(name, now?.md5 ?? '');
    return [changeOf(name, now, content, attributes)];
  };
  const query = useQuery({
    queryKey: ['overwritten', id, name],
    queryFn,
    enabled: shows,
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  return (
    <>
      {' '}
      <button type="button" className="button plain" aria-expanded={shows} onClick={() => setShows(!shows)}>
        {shows ? t('Hide diff') : t('Show diff')}
      </button>
      {shows && <Loaded query={query}>{changes => <Preview changes={changes} />}</Loaded>}
    </>
  );
}

interface OutcomeProps {
  done: Transferred;
  planned: boolean;
  incoming?: Incoming;
  exclusions?: Exclusions;
}

function Outcome({ done, planned, incoming, exclusions }: OutcomeProps) {
  const { t } = useTranslation();
  const [most, setMost] = useState(LISTED_MAX);
  const actions: Partial<Record<string, string>> = {
    create: t('new'),
    overwrite: t('Overwrite'),
    'same content': t('unchanged'),
  };
  const named = (all: Item[] = [], more: (message: string) => string | undefined = localizeMessage): string[] =>
    all.map(({ group, dataId, message }) =>
      [`${group} / ${dataId}`, message && more(message)].filter(Boolean).join(punct(': ')),
    );
  const diffAt = (at: number): ReactNode => {
    const item = done.plannedData![at]!;
    // The dry run of a proposal does not say which configs exist.
    if (!incoming || (item.message !== 'overwrite' && item.message !== 'propose')) return null;
    return (
      <>
        <Overwritten item={item} incoming={incoming} />
        {exclusions && <ExclusionButton item={item} exclusions={exclusions} />}
      </>
    );
  };
  const inclusionAt = (at: number): ReactNode =>
    exclusions && <ExclusionButton item={done.skipData![at]!} exclusions={exclusions} />;
  // As in Nacos, the config at which the policy ABORT stops has no message.
  const aborted = t('It already exists, so “Abort” stops here and skips the remaining configs.');
  const failures = named(done.failData).map((line, at) =>
    done.failData![at]!.message ? line : line + punct(': ') + aborted,
  );
  const lists = [
    { title: t('With syntax errors'), items: named(done.warnData) },
    { title: t('Skipped'), items: named(done.skipData), after: inclusionAt },
    { title: planned ? t('Will be rejected') : t('Failed'), items: failures },
    { title: t('Unrecognized entries'), items: (done.unrecognizedData ?? []).map(one => one.itemName) },
    { title: t('To be written'), items: named(done.plannedData, action => actions[action]), after: diffAt },
  ];
  return (
    <div role="status" className="stack">
      {!planned && <p>{t('Wrote {{count}} configs.', { count: done.succCount })}</p>}
      {lists
        .filter(list => list.items.length > 0)
        .map(list => (
          <details key={list.title} open={list.items.length <= 10}>
            <summary>
              {list.title}
              {punct(': ')}
              {list.items.length}
            </summary>
            <ul>
              {list.items.slice(0, most).map((item, at) => (
                <li key={`${at} ${item}`}>
                  <span className="mono">{item}</span>
                  {list.after?.(at)}
                </li>
              ))}
              {list.items.length > most && (
                <li>
                  <button type="button" className="button" onClick={() => setMost(most + LISTED_MAX)}>
                    {t('Show {{count}} more', { count: Math.min(LISTED_MAX, list.items.length - most) })}
                  </button>
                </li>
              )}
            </ul>
          </details>
        ))}
    </div>
  );
}

interface TransferProps extends ReleaseProps<Transferred> {
  send: NonNullable<ReleaseProps<Transferred>['send']>;
  incoming?: Incoming;
  exclusions?: Exclusions;
  /** The page that opens after the configs are written. */
  nextPath?: string;
}

/** The release dialog for an import or clone. Failed configs are listed afterwards. */
function Transfer({ send, incoming, exclusions, nextPath, onClose, ...rest }: TransferProps) {
  const { t } = useTranslation();
  const [left, setLeft] = useState<Transferred | null>(null);
  const failed = useRef<Transferred | null>(null);
  const [reviewed] = useState(() => new ReviewedOverwrites());
  /** Closes the outdated diffs after a conflict. */
  const [conflicts, setConflicts] = useState(0);
  const sendIfCurrent: typeof send = async route => {
    if (!route.dryRun) {
      if (incoming) await reviewed.assertCurrent();
      return send(route);
    }
    const dryRun = send(route);
    const planOf = (result: Transferred): Item[] => result.plannedData ?? [];
    reviewed.recordPlan(dryRun.then(planOf), () => send(route).then(planOf));
    return dryRun;
  };
  const go = useNavigate();
  const goOn = async (): Promise<void> => {
    if (nextPath) await go(nextPath);
  };
  if (left) {
    return (
      <FormDialog
        title={rest.title}
        action={t('Close')}
        isDone
        onClose={() => void goOn().then(onClose)}
        onDo={() => Promise.resolve()}
      >
        <Outcome done={left} planned={false} />
      </FormDialog>
    );
  }
  return (
    <Release
      {...rest}
      send={route => sendIfCurrent(route).then(unlessRuled)}
      onConflict={() => setConflicts(conflicts + 1)}
      preview={dry => (
        <Outcome
          key={conflicts}
          done={dry}
          planned
          incoming={incoming && { ...incoming, reviewed }}
          exclusions={exclusions}
        />
      )}
      hasDeniedListeners={dry => Boolean(dry.failData?.some(one => one.reason === 'listeners-denied'))}
      onDone={async ({ answer, isProposed }) => {
        if (isProposed) return;
        if (answer.failData) failed.current = answer;
        else await goOn();
      }}
      onClose={() => (failed.current ? setLeft(failed.current) : onClose())}
    />
  );
}

/** Client plugins decrypt every config whose Data ID starts with `cipher-`. */
function MissingDataKeys({ zip }: { zip: File }) {
  const { t } = useTranslation();
  const id = useId();
  const { data: names = [] } = useQuery({
    queryKey: ['without data keys', id],
    queryFn: () => encryptedConfigsWithoutKey(zip),
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  if (names.length === 0) return null;
  return (
    <p className="warn">
      {t(
        'These configs look encrypted, but the file has no data key for them, so clients may be unable to decrypt them: {{names}}',
        { names: joinList(names) },
      )}
    </p>
  );
}

/** Imports a zip file. Without `zip`, the dialog asks for one. */
export function Import({ zip, preset, onClose }: { zip?: File; preset?: Goal; onClose: () => void }) {
  const { t } = useTranslation();
  const { own, first = '' } = useWritable(true);
  const [chosen, setGoal] = useState<Goal>();
  /** `turn` distinguishes files with the same name. */
  const [{ file, turn }, setFile] = useState<{ file?: File; turn: number }>({ file: zip, turn: 0 });
  const isDump = file !== undefined && /\.sql$/i.test(file.name);
  const presetNamespace = own.find(one => one.namespace === preset?.namespaceId)?.namespace;
  /** An ID that was typed must not become another namespace. */
  const unknownId = presetNamespace === undefined ? preset?.namespaceId : undefined;
  const { isAdministrator } = useSession();
  const [creates, setCreates] = useState(false);
  const goal = chosen ?? { namespaceId: presetNamespace ?? (unknownId ? '' : first), policy: preset?.policy ?? 'SKIP' };
  const place = useNamespaceName();
  const { mayDiffer } = useNamespaceSettings()(goal.namespaceId);
  const [excluded, setExcluded] = useState<string[]>([]);
  const exclusions = goal.policy === 'OVERWRITE' ? { names: excluded, onChange: setExcluded } : undefined;
  const exclude = exclusions?.names.join(',') || undefined;
  if (creates)
    return (
      <NewNamespace
        suggestedId={unknownId}
        onCreated={namespaceId => setGoal({ ...goal, namespaceId })}
        onClose={() => setCreates(false)}
      />
    );
  return (
    <Transfer
      title={t('Import configs')}
      action={t('Import')}
      send={route => upload('v3/console/cs/config/import', { ...goal, ...route, exclude, withRelease: true }, file!)}
      namespaces={[goal.namespaceId]}
      asked={[turn, goal, exclude]}
      exclusions={exclusions}
      incoming={
        goal.policy === 'OVERWRITE'
          ? { namespaceId: goal.namespaceId, read: ({ group, dataId }) => configIn(file!, group, dataId) }
          : undefined
      }
      nextPath={inNamespace('/configs', goal.namespaceId)}
      isReady={file !== undefined && !isDump && goal.namespaceId !== ''}
      done={({ succCount: count }) =>
        t('Imported {{count}} configs into {{place}}.', { count, place: place(goal.namespaceId) })
      }
      onClose={onClose}
    >
      {zip ? (
        <p className="mono">{zip.name}</p>
      ) : (
        <Field
          name={t('Zip file')}
          help={t('An export from Nacos, r-nacos or rnacos.')}
          error={isDump ? t('Only an administrator can import an SQL dump.') : undefined}
        >
          <input
            type="file"
            accept=".zip"
            required
            onChange={event => setFile({ file: event.target.files?.[0], turn: turn + 1 })}
          />
        </Field>
      )}
      <GoalFields label={t('Target namespace')} among={own} goal={goal} onChange={setGoal} />
      {unknownId && goal.namespaceId === '' && (
        <p className="warn">{t('No namespace has the ID “{{id}}”.', { id: unknownId })}</p>
      )}
      {isAdministrator && zip && (
        <p>
          <button type="button" className="button" onClick={() => setCreates(true)}>
            {t('New namespace')}
          </button>
        </p>
      )}
      {file && !isDump && <MissingDataKeys key={turn} zip={file} />}
      {goal.policy === 'OVERWRITE' && mayDiffer.length > 0 && (
        <p className="warn">
          {t('An import also overwrites environment-specific keys: {{keys}}', { keys: joinList(mayDiffer) })}
        </p>
      )}
    </Transfer>
  );
}

export function Copy({ chosen, onClose }: { chosen: ConfigHit[]; onClose: () => void }) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const { data: all = [] } = useNamespaces();
  const rights = useRights();
  const { own } = useWritable(true);
  const [selected, setGoal] = useState<Goal>({ namespaceId: '', policy: 'SKIP' });
  const settingsOf = useNamespaceSettings();
  const [brings, setBrings] = useState(false);
  const [typed, setTyped] = useState({ dataId: '', groupName: '' });
  const isRenamed = typed.dataId !== '' || typed.groupName !== '';
  // A renamed clone stays in its namespace unless the user selects another.
  const [source = '', ...others] = new Set(chosen.map(one => one.namespaceId));
  const wanted =
    selected.namespaceId === '' && isRenamed && others.length === 0 ? { ...selected, namespaceId: source } : selected;
  const renamings = chosen.map(from => ({
    from,
    to: {
      namespaceId: wanted.namespaceId,
      groupName: typed.groupName || from.groupName,
      dataId: typed.dataId || from.dataId,
    },
  }));
  const twice = renamings
    .map(({ to }) => `${to.groupName} / ${to.dataId}`)
    .sort()
    .find((name, at, names) => name === names[at + 1]);
  const rename = (field: keyof typeof typed, label: string) => (
    <Field name={label}>
      <input
        value={typed[field]}
        placeholder={t('Same as the source')}
        pattern="[\w.:\-]+"
        title={t('Letters, digits and . : _ - without spaces')}
        onChange={event => setTyped({ ...typed, [field]: event.target.value })}
      />
    </Field>
  );
  const ids = chosen.map(({ id }) => ({ configId: id }));
  // Only the server can copy what stores an AI entry, and only for those who may write the whole target.
  const hasAi = chosen.some(one => AI_GROUPS[one.groupName]);
  const among = hasAi ? own : all.filter(one => own.includes(one) || rights.any('r', 'config', one.namespace));
  const isOwn = wanted.namespaceId === '' || rights.all('w', 'config', wanted.namespaceId);
  const goal = !isOwn && wanted.policy === 'ABORT' ? { ...wanted, policy: 'SKIP' } : wanted;
  const sources = [source, ...others].filter(id => id !== goal.namespaceId);
  const marks =
    goal.namespaceId !== '' && sources.length > 0
      ? [...new Set([...sources, goal.namespaceId].flatMap(id => settingsOf(id).mayDiffer))]
      : [];
  // The next step shows the diffs, keeps the environment-specific keys, and proposes what the user may not write.
  const goesOn =
    !hasAi && (isRenamed || goal.policy === 'OVERWRITE' || !isOwn || (goal.policy === 'SKIP' && marks.length > 0));
  const read = async ({ group, dataId }: Item): Promise<Version> => {
    const source = await fetchNewestVersion(
      nameOf(chosen.findLast(one => one.groupName === group && one.dataId === dataId)!),
    );
    return { content: source?.content ?? '', attributes: attributesOf(source) };
  };
  if (brings && isRenamed) return <RenamedClone all={renamings} onBack={() => setBrings(false)} onClose={onClose} />;
  if (brings) {
    return (
      <Suspense>
        <Promote names={chosen} to={goal.namespaceId} isClone onlyNew={goal.policy !== 'OVERWRITE'} onClose={onClose} />
      </Suspense>
    );
  }
  return (
    <Transfer
      title={t('Clone {{count}} configs', { count: chosen.length })}
      action={goesOn ? t('Continue') : t('Clone')}
      onNext={goesOn ? () => setBrings(true) : undefined}
      send={route =>
        postJson(
          'v3/console/cs/config/clone',
          { targetNamespaceId: goal.namespaceId, policy: goal.policy, ...route, withRelease: true },
          ids,
        )
      }
      namespaces={[goal.namespaceId]}
      asked={goal}
      incoming={goal.policy === 'OVERWRITE' ? { namespaceId: goal.namespaceId, read } : undefined}
      isReady={goal.namespaceId !== '' && !twice}
      done={({ succCount: count }) =>
        t('Cloned {{count}} configs to {{place}}.', { count, place: place(goal.namespaceId) })
      }
      onClose={onClose}
    >
      <GoalFields
        label={t('Target namespace')}
        among={among}
        canStop={isOwn}
        onlyNew={isRenamed}
        goal={goal}
        onChange={setGoal}
      />
      {!hasAi && chosen.length === 1 && rename('dataId', t('New Data ID'))}
      {!hasAi && rename('groupName', t('New group'))}
      {marks.length > 0 && (isRenamed || !goesOn) && (
        <p className="warn">
          {t('The clones get the values of the source for these environment-specific keys: {{keys}}', {
            keys: joinList(marks),
          })}
        </p>
      )}
      {twice && (
        <p className="bad" role="alert">
          {t('Several selected configs would become {{name}}. Select only one of them.', { name: twice })}
        </p>
      )}
    </Transfer>
  );
}
