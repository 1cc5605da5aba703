// The dialog for every release: diff, syntax check, allowed modes (publish, propose, emergency), gray release and schedule.
// Delivery status and Undo are in release/deliveryAndUndo.tsx.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { type ReactNode, useEffect, useEffectEvent, useId, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { ApiError } from '../api/requests';
import { localizeMessage } from '../i18n/serverMessages';
import { messageOf, sentence } from '../lib/common/numberAndTimeFormat';
import { partsOf } from '../lib/common/dateInput';
import { useLinks } from '../lib/namespaces/inheritance';
import { configPath } from '../lib/navigation/paths';
import { type ConfigRights, grayKeyFor } from '../lib/configs/publishedVersions';
import { referencedNames } from '../lib/secrets/references';
import {
  type Change,
  type Released,
  type ReleaseOptions,
  PartialReleaseError,
  asGray,
  deniesListeners,
  inBatches,
  isConflict,
  isContentSelfContained,
  isUnconfirmed,
  needsApproval,
  releasedIn,
  sendChanges,
  stepOf,
} from '../lib/configs/releases';
import { useRefresh, useRights } from '../session';
import { Dialog, isTyping } from './dialogs';
import { Field } from './formField';
import { checkRelease } from './release/allowedModes';
import { Preview, syntaxIssuesOf } from './release/preview';
import { TimeField, type When, atMsOf, enteredMsOf, isSet } from './release/scheduleField';
import { FIRST_PERCENT, useFirstStep } from './release/firstGrayStep';
import { GrayReach } from './release/grayReach';
import { useReviewedBases } from './release/reviewedBases';
import { WriteTarget } from './namespaceLabels';
import { useNotify } from './actionNotice';

/** The user's override of the default mode: a voluntary proposal or an emergency publish. */
export type Choice = 'usual' | 'propose' | 'emergency';

/** The dialog's input. */
export interface ReleaseInput {
  why: string;
  emergency: string;
  when: When;
}

export interface Outcome<Answer> {
  answer: Answer;
  isProposed: boolean;
  /** It was published as a gray version for a share of the clients. */
  startsGray: boolean;
  /** The submitted changes. */
  changes: readonly Change[];
}

export interface ReleaseProps<Answer> {
  title: string;
  /** The button that publishes now. */
  action: string;
  danger?: boolean;
  /** Shown, and sent unless there is a `send`. */
  changes?: readonly Change[];
  /** Sends the release with the given options. Also called for dry runs. */
  send?: (route: ReleaseOptions) => Promise<Answer>;
  /** The namespaces that a `send` changes. */
  namespaces?: readonly string[];
  /** Rendered above the diffs. */
  children?: ReactNode;
  /** Renders the dry run result. */
  preview?: (dry: Answer) => ReactNode;
  /** For a route that rejects configs individually: whether the dry run found listeners that would be denied access. */
  hasDeniedListeners?: (dry: Answer) => boolean;
  /** The dry run is repeated when this changes. */
  asked?: unknown;
  /** False while fields among the children are incomplete. */
  isReady?: boolean;
  /** Checks these fields before something is sent. */
  isValid?: () => Promise<boolean>;
  /** For a `send`: false if the user may only propose. */
  canWrite?: boolean;
  /** Permissions that the page already has, which avoid the dry run. */
  allowed?: ConfigRights;
  /** Only proposing is allowed, because this revises a proposal. */
  isRevision?: boolean;
  /** The initial reason for the change. */
  reason?: string;
  /** The dialog's initial state. */
  begin?: Partial<Omit<ReleaseInput, 'why'>> & { choice?: Choice; startsGray?: boolean };
  /** Skips confirmation: the dialog appears only if the release cannot be published directly. */
  atOnce?: boolean;
  /** The notice after publishing, which also shows the updated clients and Undo. */
  done?: string | ((answer: Answer) => string);
  /** A custom Undo dialog; `false` disables Undo. */
  back?: false | ((onClose: () => void) => ReactNode);
  /** Reports the scheduled time, for changes that depend on it. */
  onSchedule?: (atMs: number | undefined) => void;
  onDone?: (outcome: Outcome<Answer>) => unknown;
  /** Handles a conflict. By default all queries are refetched, which updates `changes`. */
  onConflict?: (input: ReleaseInput) => unknown;
  /** Explains a conflict, if it can have another cause than a changed config. */
  conflictText?: string;
  onClose: () => void;
}

/** Focuses the change description without scrolling the diff out of view. */
function focusIfFirst(field: HTMLInputElement | null): void {
  if (field && field.form?.querySelector('input, select, textarea') === field) field.focus({ preventScroll: true });
}

export function ForceField({ isForced, onChange }: { isForced: boolean; onChange: (isForced: boolean) => void }) {
  const { t } = useTranslation();
  return (
    <label className="pick">
      <input type="checkbox" checked={isForced} onChange={event => onChange(event.target.checked)} />
      {t('Force, even though some listeners lose access to the config')}
    </label>
  );
}

export function Release<Answer = Released>(props: ReleaseProps<Answer>) {
  const {
    title,
    action,
    danger,
    children,
    preview,
    isReady = true,
    isRevision = false,
    begin,
    onSchedule,
    onClose,
  } = props;
  const { t } = useTranslation();
  const [choice, setChoice] = useState<Choice>(begin?.choice ?? 'usual');
  const [entered, setEntered] = useState<Partial<ReleaseInput>>({});
  const input: ReleaseInput = {
    why: props.reason ?? '',
    emergency: begin?.emergency ?? '',
    when: begin?.when ?? partsOf(undefined),
    ...entered,
  };
  const [isTouched, setIsTouched] = useState(false);
  const [leaves, setLeaves] = useState(false);
  const {
    changes,
    step,
    startsGray,
    setStartsGray,
    isForced,
    setIsForced,
    send,
    rights,
    dry,
    obstacle,
    mistakes,
    isLooking,
    lookAgain,
    freeze,
  } = usePlan(props);
  const { make, busy, error, hasFailed, isOutdated } = useMaking(props, {
    changes,
    startsGray,
    send,
    lookAgain,
    freeze,
  });

  const needsOthers = isRevision || !rights.write || rights.approvals > 0;
  const canSkipApproval = !isRevision && rights.write && rights.approvals > 0 && rights.emergency;
  const mode =
    choice === 'emergency' && canSkipApproval ? 'emergency' : choice === 'propose' || needsOthers ? 'propose' : 'now';
  const hasTime = mode === 'propose' && rights.write;
  const hasSyntaxError = mistakes.some(Boolean);
  const routeOf = (): ReleaseOptions => {
    const reason = input.why.trim();
    if (mode === 'emergency') return { reason, emergencyReason: input.emergency.trim() };
    return mode === 'now' ? { reason } : { reason, propose: true, atMs: hasTime ? atMsOf(input.when) : undefined };
  };

  const scheduledMs = hasTime ? enteredMsOf(input.when) : undefined;
  useEffect(() => onSchedule?.(scheduledMs), [onSchedule, scheduledMs]);

  const [isQuiet] = useState(Boolean(props.atOnce) && !needsOthers);
  const hasBegun = useRef(false);
  const makeAtOnce = useEffectEvent(() => void make(routeOf, input));
  useEffect(() => {
    if (isQuiet && !hasBegun.current) makeAtOnce();
    hasBegun.current = true;
  }, [isQuiet]);
  if (isQuiet && !hasFailed) return null;

  // With an approval rule, the error applies to the proposal.
  const blocked = obstacle && !isConflict(obstacle) && mode !== 'emergency' ? messageOf(obstacle) : '';
  const labels = {
    now: startsGray ? t('Start gray release') : hasSyntaxError && !blocked ? t('Publish anyway') : action,
    propose:
      hasTime && isSet(input.when) && !needsOthers
        ? t('Schedule')
        : hasSyntaxError && !blocked
          ? t('Propose anyway')
          : t('Propose'),
    emergency: t('Publish now'),
  };
  const isBarred = busy || !isReady || isLooking;
  const parts = inBatches(changes.map(stepOf)).length;
  const other = (to: Choice, label: string, tone = '') => (
    <button key={to} type="button" className={`button ${tone}`} disabled={isBarred} onClick={() => setChoice(to)}>
      {label}
    </button>
  );
  return (
    <Dialog title={title} open wide onClose={() => (isTouched ? setLeaves(true) : onClose())}>
      <form
        className="stack"
        onInput={event => isTyping(event) && setIsTouched(true)}
        onSubmit={event => {
          event.preventDefault();
          event.stopPropagation();
          if (!isBarred && !blocked) void make(routeOf, input);
        }}
      >
        <WriteTarget ids={props.namespaces ?? changes.map(one => one.namespaceId)} />
        {children}
        {isOutdated && !busy && (
          <p className="warn" role="alert">
            {t('Another user changed this after you opened this dialog. The diff now shows that change.')}
          </p>
        )}
        <Preview changes={changes} mistakes={mistakes} />
        {dry !== undefined && preview?.(dry)}
        {!hasSyntaxError &&
          releasedIn(dry).warnings?.map(warning => (
            <p key={warning} className="warn">
              {sentence(localizeMessage(warning))}
            </p>
          ))}
        {parts > 1 && (
          <p className="warn">
            {mode === 'propose'
              ? t('This release is large and is submitted as {{parts}} separate proposals.', { parts })
              : t('This release is large and is published in {{parts}} batches.', { parts })}
          </p>
        )}
        {step && (
          <label className="pick">
            <input type="checkbox" checked={startsGray} onChange={event => setStartsGray(event.target.checked)} />
            {t('Gray release to {{percent}}% of clients first', { percent: FIRST_PERCENT })}
          </label>
        )}
        {step && startsGray && <GrayReach plan={step} />}
        <Field
          name={t('Reason for change')}
          help={mode === 'propose' ? t('Shown to reviewers.') : t('Shown in the history.')}
        >
          <input
            maxLength={512}
            ref={focusIfFirst}
            value={input.why}
            onChange={event => setEntered({ ...entered, why: event.target.value })}
          />
        </Field>
        {hasTime && <TimeField when={input.when} onChange={when => setEntered({ ...entered, when })} />}
        {mode === 'emergency' && (
          <Field
            name={t('Reason for skipping approval')}
            help={t('Shown in the history and the audit log, and sent to webhooks.')}
          >
            <input
              maxLength={300}
              required
              pattern=".*\S.*"
              autoFocus
              value={input.emergency}
              onChange={event => setEntered({ ...entered, emergency: event.target.value })}
            />
          </Field>
        )}
        {(isForced || deniesListeners(obstacle) || (dry !== undefined && props.hasDeniedListeners?.(dry))) && (
          <ForceField isForced={isForced} onChange={setIsForced} />
        )}
        {/* With keys: else React turns the clicked button into the one that submits, and the browser submits the form. */}
        {leaves ? (
          <div className="row end" role="alert" key="leaves">
            <span className="grow">{t('Discard your changes?')}</span>
            <button type="button" className="button" autoFocus onClick={() => setLeaves(false)}>
              {t('Keep editing')}
            </button>
            <button type="button" className="button danger" onClick={onClose}>
              {t('Discard')}
            </button>
          </div>
        ) : (
          <div className="row end" key="stays">
            {(error || blocked) && (
              <p className="bad lines whole" role="alert">
                {blocked || error}
              </p>
            )}
            {needsOthers && !isRevision && (
              <p className={`whole ${hasFailed ? 'warn' : 'second'}`} role="status">
                {mode === 'emergency'
                  ? t('This is published immediately, without approval.')
                  : rights.write
                    ? t('This change requires approval and is submitted as a proposal.')
                    : t('You do not have write access, so this change is submitted as a proposal.')}
                {rights.write && !canSkipApproval && (
                  <span className="help">
                    {' '}
                    {t('In an emergency, users with ROLE_EMERGENCY can publish without approval.')}
                  </span>
                )}
              </p>
            )}
            <button type="button" className="button" onClick={onClose}>
              {t('Cancel')}
            </button>
            {mode === 'now' && !blocked && other('propose', t('Propose or schedule…'))}
            {mode === 'propose' && !needsOthers && other('usual', t('Publish now instead'))}
            {mode === 'propose' && canSkipApproval && other('emergency', t('Emergency publish…'), 'danger')}
            {mode === 'emergency' && other('usual', t('Propose instead'))}
            <button
              key="send"
              type="submit"
              className={`button ${mode === 'emergency' || hasSyntaxError || (danger && mode === 'now') ? 'final' : 'main'}`}
              disabled={isBarred || blocked !== ''}
            >
              {labels[mode]}
            </button>
          </div>
        )}
      </form>
    </Dialog>
  );
}

/** The changes to send, with the results of the syntax and approval checks. */
function usePlan<Answer>({
  changes: wanted = [],
  send: own,
  allowed,
  canWrite,
  asked,
  isReady = true,
  begin,
  atOnce,
}: ReleaseProps<Answer>) {
  const id = useId();
  const userRights = useRights();
  /** Incremented on each rejection, to invalidate the cached rules. */
  const [round, setRound] = useState(0);
  const [wantsGray, setStartsGray] = useState(begin?.startsGray ?? false);
  const [isForced, setIsForced] = useState(false);
  /** The page may observe an in-flight release before the dialog closes. */
  const [frozen, freeze] = useState<readonly Change[] | null>(null);
  const [only] = wanted;
  const canStartGray =
    !own &&
    wanted.length === 1 &&
    only?.before &&
    only.after &&
    !only.grayName &&
    only.before.content !== only.after.content &&
    isContentSelfContained(only);
  const first = useFirstStep(canStartGray ? only : undefined);
  const step = first && first.reached < first.listening && !first.exceedsShare ? first : null;
  const startsGray = wantsGray && step !== null;
  const changes = frozen ?? (startsGray ? [asGray(only!, grayKeyFor('percent', step.expression))] : wanted);
  const sendRelease = own ?? ((route: ReleaseOptions) => sendChanges(changes, route) as Promise<Answer>);
  const send = (route: ReleaseOptions): Promise<Answer> => sendRelease(isForced ? { ...route, force: true } : route);
  const mayWrite =
    canWrite ??
    allowed?.write ??
    changes.every(one => userRights.one('w', 'config', one.namespaceId, one.groupName, one.dataId));
  const key = [
    id,
    round,
    asked,
    isForced,
    changes.map(one => `${one.dataId} ${one.grayName} ${one.md5} ${one.after?.content.length}`),
  ];
  // A refresh of the page does not repeat these: the release itself causes one.
  const once = { staleTime: 'static', gcTime: 0, retry: false, networkMode: 'always' } as const;
  const syntax = useQuery({ ...once, queryKey: ['mistakes', key], queryFn: () => syntaxIssuesOf(changes) });
  // Only the server knows whether it refuses content with a syntax error or with references to secrets.
  const mayBeRefused =
    Boolean(syntax.data?.some(Boolean)) || changes.some(one => referencedNames(one.after?.content ?? '').length > 0);
  // The server's warnings name the overrides, and the namespaces that receive a change.
  const { isLinked } = useLinks();
  const mayBeShared = [...new Set(changes.map(one => one.namespaceId))].some(isLinked);
  const needsLook = isReady && (round > 0 || !(allowed || atOnce) || (!atOnce && (mayBeRefused || mayBeShared)));
  const outlook = useQuery({
    ...once,
    queryKey: ['outlook', key],
    queryFn: () => checkRelease(send, mayWrite),
    enabled: needsLook,
    placeholderData: keepPreviousData,
  });
  const isCurrent = needsLook && !outlook.isPlaceholderData;
  const rights: ConfigRights = outlook.data?.rights ?? allowed ?? { write: mayWrite, approvals: 0, emergency: false };
  return {
    changes,
    step,
    startsGray,
    setStartsGray,
    isForced,
    setIsForced,
    send,
    rights,
    dry: isCurrent ? outlook.data?.dry : undefined,
    obstacle: isCurrent ? outlook.data?.obstacle : undefined,
    mistakes: syntax.data ?? [],
    // A gray release must not reach all clients because its rule is still loading.
    isLooking: outlook.isFetching || syntax.isFetching || (wantsGray && !startsGray && frozen === null),
    lookAgain: () => setRound(before => before + 1),
    freeze,
  };
}

type Plan<Answer> = Pick<
  ReturnType<typeof usePlan<Answer>>,
  'changes' | 'startsGray' | 'send' | 'lookAgain' | 'freeze'
>;

/** Sends the release, then opens the proposal or the gray release, or shows a notice. */
function useMaking<Answer>(
  {
    changes: wanted = [],
    send: own,
    isValid,
    atOnce,
    done,
    back,
    onDone,
    onConflict,
    conflictText,
    onClose,
  }: ReleaseProps<Answer>,
  { changes, startsGray, send, lookAgain, freeze }: Plan<Answer>,
) {
  const { t } = useTranslation();
  const go = useNavigate();
  const refresh = useRefresh();
  const notify = useNotify();
  const [state, setState] = useState({ busy: false, error: '', hasFailed: false });
  const { isOutdated, announceUpdate } = useReviewedBases(own ? [] : wanted);
  const conflictMessage =
    conflictText ??
    t('Nothing was published because another user changed this in the meantime. Review the diff again.');

  const leadOn = async (answer: Answer): Promise<void> => {
    const { release, proposal, warnings } = releasedIn(answer);
    await onDone?.({ answer, isProposed: Boolean(proposal), startsGray, changes });
    const refreshed = refresh();
    // Without a modal dialog, the button could be pressed again before the page updates.
    if (atOnce) await refreshed;
    onClose();
    if (proposal) await go(`/proposals/${proposal}`);
    else if (startsGray) await go(`${configPath(changes[0]!)}/readers`);
    else if (done)
      notify({ text: typeof done === 'string' ? done : done(answer), completed: { release, changes }, warnings, back });
  };

  /** Returns the error message for a rejected release. */
  const explain = async (error: unknown, input: ReleaseInput): Promise<string> => {
    if (error instanceof PartialReleaseError || isConflict(error)) announceUpdate();
    if (error instanceof PartialReleaseError) {
      await refresh();
      lookAgain();
      return error.message;
    }
    const isAboutRights = needsApproval(error) || (error instanceof ApiError && error.isForbidden);
    if (isConflict(error)) await (onConflict ? onConflict(input) : refresh());
    if (isAboutRights || isConflict(error) || deniesListeners(error)) lookAgain();
    if (isConflict(error)) return conflictMessage;
    if (error instanceof ApiError && isUnconfirmed(error))
      return `${sentence(error.message)} ${t('The change may have taken effect.')}`;
    // The approval rule notice already explains this.
    return needsApproval(error) ? '' : messageOf(error);
  };

  const make = async (routeOf: () => ReleaseOptions, input: ReleaseInput): Promise<void> => {
    if (isOutdated) {
      announceUpdate();
      return setState({ busy: false, error: conflictMessage, hasFailed: true });
    }
    setState({ ...state, busy: true, error: '' });
    try {
      if (isValid && !(await isValid())) return setState({ ...state, busy: false, error: '' });
      freeze(changes);
      await leadOn(await send(routeOf()));
    } catch (error) {
      const message = await explain(error, input).catch(messageOf);
      freeze(null);
      setState({ busy: false, error: message, hasFailed: true });
    }
  };
  return { ...state, isOutdated, make };
}
