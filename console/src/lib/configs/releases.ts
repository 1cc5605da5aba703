// Releases: all config changes that the console makes, and their undo (docs/reference/api-extensions.md).

import i18next from 'i18next';
import type { Attributes, Config, ConfigName, GrayVersion } from '../../api/configTypes';
import { type Params, ApiError, postJson, reasonOf } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { messageOf } from '../common/numberAndTimeFormat';
import { attributesOf } from './attributes';
import { type GrayKey, nameOf, fetchNewestVersion, ruleOf } from './publishedVersions';

const RELEASES = 'v3/console/rnacos/releases';

/** Release options. With only a reason, the release is published immediately. */
export type ReleaseOptions = {
  reason: string;
  dryRun?: boolean;
  propose?: boolean;
  atMs?: number;
  emergencyReason?: string;
  force?: boolean;
};

/** The server's response to a release. */
export type Released = Partial<Pick<Schemas['ReleaseResult'], 'release' | 'proposal' | 'warnings'>>;

/** Some routes return another type, such as `true`. */
export const releasedIn = (answer: unknown): Released => (typeof answer === 'object' && answer !== null ? answer : {});

/** Content with its attributes. Those of a gray version include its rule. */
export interface Version {
  content: string;
  attributes: Attributes;
}

/** A step of a gray release. The server plans and checks it. */
export interface GrayStep {
  action: 'start' | 'put' | 'expand' | 'promote' | 'stop' | 'restore';
  grayName: string;
  /** The rule by its type. */
  clients?: Record<string, string | number>;
  content?: string;
  type?: string;
  /** The gray content that the user has seen or, for a start, the stable content that the draft is based on. */
  md5?: string;
  /** The attributes of the version that `md5` refers to. */
  baseAttributes?: Record<string, string>;
  baseMd5?: string;
  historyId?: number;
  allowSharedAddresses?: boolean;
}

export interface Change extends ConfigName {
  /** The gray version that changes; missing for the stable version. */
  grayName?: string;
  /** The expected MD5; empty if the config must not exist. */
  md5: string;
  before: Version | null;
  /** `null`: it is deleted. */
  after: Version | null;
  /** Sent instead of the changes, which then only serve as the preview. */
  step?: GrayStep;
  /** The changed attributes were entered by the user, so the server applies the limits of a publish. */
  isEdit?: boolean;
  /** The change as a plan of the server has it, with all its conditions. It is sent as it is. */
  planned?: Schemas['PromotionChange'];
}

/** Attributes that a publish accepts. The server rejects other fields. */
const ATTRIBUTES = [
  'type',
  'appName',
  'configTags',
  'desc',
  'use',
  'effect',
  'schema',
  'encryptedDataKey',
  'grayType',
  'grayRuleExp',
  'grayPriority',
];

/**
 * With `secretVersions`, the server rejects content whose secrets are missing in the namespace. It selects the versions itself, so
 * this attribute is sent, but not compared.
 */
const SENT_ATTRIBUTES = [...ATTRIBUTES, 'secretVersions'];

/** Fields that are no attributes are dropped. */
export function versionOf(content: string, attributes: Attributes, gray?: GrayKey): Version {
  const rule = gray && ruleOf(gray);
  const all: Attributes = {
    ...attributes,
    ...(rule && { grayType: rule.type, grayRuleExp: rule.expr, grayPriority: Number(rule.priority) }),
  };
  return {
    content,
    attributes: Object.fromEntries(
      SENT_ATTRIBUTES.filter(name => all[name] !== undefined && all[name] !== null).map(name => [name, all[name]]),
    ),
  };
}

/**
 * Replaces the version that is published `now`, or deletes it. Omitted attributes are kept. A gray version stays gray; `gray` starts
 * one, or changes its rule.
 */
export function changeOf(
  name: ConfigName,
  now: Config | GrayVersion | null | undefined,
  content: string | null,
  attributes: Attributes = {},
  gray?: GrayKey,
): Change {
  const was = now && 'grayName' in now ? now : undefined;
  const kept = attributesOf(now);
  return {
    ...nameOf(name),
    grayName: (gray ?? was)?.grayName,
    md5: now?.md5 ?? '',
    before: now ? versionOf(now.content, kept, was) : null,
    after: content === null ? null : versionOf(content, { ...kept, ...attributes }, gray ?? was),
  };
}

/** The gray version of a change; `undefined` for the stable version. */
export function grayKeyOf({
  grayName,
  before,
  after,
}: Pick<Change, 'grayName' | 'before' | 'after'>): GrayKey | undefined {
  const { grayType: type, grayRuleExp: expr, grayPriority: priority } = (after ?? before)?.attributes ?? {};
  return grayName
    ? { grayName, grayRule: JSON.stringify({ type: type ?? '', expr: expr ?? grayName, priority }) }
    : undefined;
}

/** The start of a gray release sends only the content. So the content must not need a new data key, or secrets of its source. */
export function isContentSelfContained({ before, after }: Change): boolean {
  const dataKeyOf = (version: Version | null): unknown => version?.attributes['encryptedDataKey'] ?? '';
  const bringsSecrets = Boolean(after?.attributes['secretVersions']) && !before?.attributes['secretVersions'];
  return dataKeyOf(before) === dataKeyOf(after) && !bringsSecrets;
}

/** Converts a change to a gray release. Description, tags and application belong to the config and are not changed. */
export function asGray(change: Change, gray: GrayKey, allowSharedAddresses = false): Change {
  const { content, attributes } = change.after!;
  const { desc, configTags, appName } = change.before?.attributes ?? {};
  const rule = ruleOf(gray);
  const clients = { [rule.type]: rule.type === 'percent' ? parseInt(rule.expr) : rule.expr };
  const step: GrayStep = {
    action: 'start',
    grayName: gray.grayName,
    clients,
    content,
    type: changedAttributes(change).find(one => one.name === 'type')?.proposed,
    md5: change.md5,
    baseAttributes: baseAttributesOf(change),
    allowSharedAddresses,
  };
  return {
    ...change,
    step,
    grayName: gray.grayName,
    md5: '',
    after: versionOf(content, { ...attributes, desc, configTags, appName }, gray),
  };
}

/** The inverse changes, for display. */
export const inverse = (changes: readonly Change[]): Change[] =>
  changes
    .map(one => ({
      ...one,
      step: undefined,
      planned: undefined,
      before: one.after,
      after: one.md5 === '' ? null : one.before,
    }))
    .reverse();

export type AttributeChange = Schemas['AttributeChange'];

const valueOf = (attributes: Attributes | undefined, name: string): string =>
  String((attributes?.[name] as Params[string]) ?? '');

const differences = (names: string[], before: Attributes | undefined, after: Attributes): AttributeChange[] =>
  names
    .map(name => ({ name, live: valueOf(before, name), proposed: valueOf(after, name) }))
    .filter(one => one.live !== one.proposed);

export const changedAttributes = ({ before, after }: Pick<Change, 'before' | 'after'>): AttributeChange[] =>
  after ? differences(ATTRIBUTES, before?.attributes, after.attributes) : [];

/** The attributes in which two versions of the history differ. Old rows have only some; the others are unknown. */
export function changedHistoricalAttributes(older: Attributes = {}, newer: Attributes = {}): AttributeChange[] {
  const isComplete = [older, newer].every(attributes => 'configTags' in attributes);
  return differences(isComplete ? ATTRIBUTES : ATTRIBUTES.filter(name => name in older && name in newer), older, newer);
}

/** Attributes that a version omits only if it does not have them. */
const OPTIONAL_ATTRIBUTES = ['desc', 'use', 'effect', 'schema', 'encryptedDataKey'];

/** The attributes that the replaced version must still have. The server rejects the change otherwise. */
export function baseAttributesOf({ grayName, before }: Change): Record<string, string> {
  if (!before) return {};
  const names = ATTRIBUTES.filter(name => name in before.attributes || OPTIONAL_ATTRIBUTES.includes(name));
  const applicable = names.filter(name => grayName || !name.startsWith('gray'));
  return Object.fromEntries(applicable.map(name => [name, valueOf(before.attributes, name)]));
}

/** Whether this version is exactly what a change publishes. */
export function isResultOf({ after, ...change }: Change, version: Config | GrayVersion | null): boolean {
  const { before } = changeOf(change, version, null);
  return before?.content === after?.content && changedAttributes({ before, after }).length === 0;
}

/** Whether a failed request may have taken effect: its response is missing, or the server could not finish it. */
export const isUnconfirmed = (error: unknown): boolean =>
  !(error instanceof ApiError) || error.status === 0 || error.status >= 500;

export const needsApproval = (error: unknown): boolean => reasonOf(error) === 'approval-required';

/** The error for a change that the console knows to need approval. */
export const approvalError = (): ApiError =>
  new ApiError({ status: 403, reason: 'approval-required', message: 'others must approve this change first' });

/** Whether the server rejected a reference to a secret that current listeners may not read. The option `force` skips this check. */
export const deniesListeners = (error: unknown): boolean => reasonOf(error) === 'listeners-denied';

/** Code of Nacos for content that has changed since it was read. */
const CHANGED_MEANWHILE = 20005;

export const isConflict = (error: unknown): boolean => error instanceof ApiError && error.code === CHANGED_MEANWHILE;

/** The error for a conflict that the console has detected. */
export const conflictError = (): ApiError =>
  new ApiError({ status: 409, code: CHANGED_MEANWHILE, message: 'somebody has changed it meanwhile' });

/** A change in the API's format. */
export type Step = ConfigName & { content?: string; [field: string]: unknown };

/** The attributes that a change sends: those that it changes, and those that the server cannot take from its base. */
function sentAttributes({ md5, before, after }: Change): Attributes {
  if (md5 === '' || !before || !after) return after?.attributes ?? {};
  const changed = changedAttributes({ before, after }).map(one => [one.name, one.proposed] as const);
  const { grayType, grayRuleExp, grayPriority, secretVersions } = after.attributes;
  return { ...Object.fromEntries(changed), grayType, grayRuleExp, grayPriority, secretVersions };
}

export function stepOf(change: Change): Step {
  if (change.planned) return change.planned;
  return {
    ...sentAttributes(change),
    ...nameOf(change),
    grayName: change.grayName,
    content: change.after?.content,
    md5: change.md5,
    // A version that does not exist yet has no attributes, although the preview compares it with the stable one.
    baseAttributes: change.md5 === '' ? {} : baseAttributesOf(change),
    copy: change.isEdit ? false : undefined,
  };
}

/** Maximum number of configs in one atomic release. */
const STEPS_MAX = 1_000;
/** Maximum content size of one atomic release, 8 MiB. A character takes up to three bytes. */
const CHARACTERS_MAX = 2_500_000;

/** Splits a release into batches within the server's limits. */
export function inBatches(steps: readonly Step[]): Step[][] {
  const parts: Step[][] = [];
  let size = 0;
  for (const step of steps) {
    const own = String(step['content'] ?? '').length;
    const last = parts.at(-1);
    const fits = last !== undefined && last.length < STEPS_MAX && size + own <= CHARACTERS_MAX;
    if (fits) last.push(step);
    else parts.push([step]);
    size = fits ? size + own : own;
  }
  return parts;
}

/** A batch of a large release failed after earlier ones had been accepted. */
export class PartialReleaseError extends Error {
  constructor(accepted: number, total: number, cause: unknown) {
    const reason = messageOf(cause);
    const values = { accepted, total, reason };
    super(i18next.t('Only {{accepted}} of {{total}} changes were accepted: {{reason}}', values), { cause });
  }
}

/** Only an undo can have a null response. */
const sendRelease = async (request: object): Promise<Released> => (await postJson(RELEASES, {}, request)) ?? {};

/** The parts of a large release share one id. As proposals, each has its own number, and the first is returned. */
export async function sendSteps(steps: readonly Step[], route: ReleaseOptions): Promise<Released> {
  const all: Released = {};
  let accepted = 0;
  for (const changes of inBatches(steps)) {
    const released = await sendRelease({ ...route, changes, partOf: all.release ?? undefined }).catch(
      (error: unknown) => {
        throw accepted > 0 ? new PartialReleaseError(accepted, steps.length, error) : error;
      },
    );
    if (!route.dryRun) accepted += changes.length;
    all.release ??= released.release;
    all.proposal ??= released.proposal;
    all.warnings = [...(all.warnings ?? []), ...(released.warnings ?? [])];
  }
  return all;
}

export async function sendChanges(changes: readonly Change[], route: ReleaseOptions): Promise<Released> {
  const named = changes.find(change => change.step);
  if (!named) return sendSteps(changes.map(stepOf), route);

  // A gray step has no field for the marks of a plan, so a dry run of the planned change checks them.
  if (named.planned?.baseMarks && !route.dryRun) await sendSteps([named.planned], { ...route, dryRun: true });
  return sendRelease({ ...route, gray: { ...nameOf(named), ...named.step } });
}

/** Replaces the changes of an open proposal, based on a given revision. */
export const revise = (
  proposal: number,
  revision: number,
  changes: readonly Change[],
  route: ReleaseOptions,
): Promise<Released> => sendRelease({ ...route, proposal, revision, changes: changes.map(stepOf) });

/** A release that was made: its id, its changes as far as the page knows them, or both. */
export interface CompletedRelease {
  release?: number | null;
  changes?: readonly Change[];
}

export interface Undone extends Released {
  /** `keep`: changed after the release, so it is skipped. `final`: irreversible, such as a deleted prompt version. */
  changes: Schemas['UndoItem'][];
}

export const isSkippedByUndo = ({ action }: Undone['changes'][number]): boolean =>
  action === 'keep' || action === 'final';

/** An undo that would change nothing, however often it is tried. */
export class NotRevertibleError extends Error {
  readonly changes: Undone['changes'];

  constructor(message: string, changes: Undone['changes']) {
    super(message);
    this.changes = changes;
  }
}

/** Reverts a release. Configs that were changed later are left as they are. */
export async function undo({ release, changes = [] }: CompletedRelease, route: ReleaseOptions): Promise<Undone> {
  const undone = release
    ? await postJson(RELEASES, {}, { ...route, undo: { releases: [release] } })
    : await publishEarlier(changes, route);
  if (!undone || !('changes' in undone))
    throw new NotRevertibleError(i18next.t('This release is no longer in the history.'), []);
  if (undone.changes.every(one => one.action === 'final'))
    throw new NotRevertibleError(i18next.t('This change cannot be reverted.'), undone.changes);
  if (undone.changes.every(isSkippedByUndo))
    throw new NotRevertibleError(i18next.t('Another version was published in the meantime.'), undone.changes);
  return undone;
}

/** Republishes the previous content, for a release whose ID was lost with its response. */
async function publishEarlier(changes: readonly Change[], route: ReleaseOptions): Promise<Undone> {
  const back: Change[] = [];
  const listed: Undone['changes'] = [];
  for (const one of inverse(changes)) {
    const now = await fetchNewestVersion(nameOf(one), one.grayName);
    const isUntouched = isResultOf({ ...one, after: one.before }, now);
    if (isUntouched) back.push({ ...one, md5: now?.md5 ?? '' });
    listed.push({
      ...nameOf(one),
      grayName: one.grayName ?? '',
      isResource: false,
      action: isUntouched ? 'change' : 'keep',
    });
  }
  return { ...(await sendChanges(back, { ...route, reason: route.reason || i18next.t('Reverted') })), changes: listed };
}
