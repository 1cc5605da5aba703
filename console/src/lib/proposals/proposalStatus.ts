// Proposals as the server returns them, and which ones need a user's attention.

import type { ConfigName } from '../../api/configTypes';
import type { Params } from '../../api/requests';
import type { AttributeChange } from '../configs/releases';

export const PROPOSALS = 'v3/console/rnacos/proposals';

export interface Proposed extends ConfigName {
  /** Empty for the stable version. */
  grayName: string;
  /** MD5 of the base content; empty for a new config. */
  oldMd5: string;
  /** MD5 of the proposed content; empty for a deletion. */
  newMd5: string;
  /** Set for a prompt or a skill. The group is `prompt` or `skill` then, and the data ID its name. */
  resourceRevision?: number;
  /** The MCP server or agent that this config stores a part of. */
  subject?: string;
}

export interface Proposal {
  id: number;
  /** Rises with each change of the contents or the time. Approvals count for one revision. */
  revision: number;
  author: string;
  reason: string;
  openedMs: number;
  configs: Proposed[];
  /** Set if it changes rules instead of configs. */
  rules: { namespaceId: string; rules: Rule[] } | null;
  /** Set if it releases a version of a secret. `configs` then has only those that this user may read. */
  rotation?: { namespaceId: string; name: string; version: number; release: number | null };
  /** The rules that there were when it was opened. */
  oldRules: Rule[];
  /** Users who wrote a part of it. They cannot approve it. */
  editors: string[];
  approvals: string[];
  comments: { user: string; atMs: number; text: string }[];
  schedule: { atMs: number; user: string } | null;
  phase: 'open' | 'published' | 'rejected' | 'withdrawn';
  endedBy: string;
  endedMs: number;
  error: string;
  /** The number of required approvals. */
  needed: number;
  /** The number of approvals from users who still have write access. */
  given: number;
  isApproved: boolean;
  isOutdated: boolean;
  /** Whether this user may write all that it changes. */
  canPublish: boolean;
  /** When this revision was made. Missing in proposals that version 0.3 stored. */
  revisedMs?: number;
  /** Problems that block publishing. Only in the response for a single proposal. */
  warnings?: string[];
  /** Why the scheduled publish will fail. */
  scheduleWarning?: string;
}

export interface Rule {
  groupName: string;
  dataId: string;
  approvals: number;
}

/** Content of an open proposal, in the order of its configs. */
export interface ProposedText {
  /** `null`: the config is removed. */
  content: string | null;
  type: string | null;
  /** The current content; `null` if none is published. */
  live: string | null;
  liveMd5: string;
  /** The base content of an outdated proposal, if it is still in the history. */
  base: string | null;
  attributes: Params | null;
  /** Changed attributes; an empty value means unset. */
  changedAttributes: AttributeChange[];
  isOutdated: boolean;
  /** The first one, also if the namespace checks nothing. */
  syntaxError?: string;
  /** The earlier scheduled change of the same config that this one is based on. */
  earlier?: { id: number; content: string | null };
  /** The structured form of `content` and `live`, for a prompt or skill. */
  resource?: Resource;
  liveResource?: Resource;
}

/** A prompt or a skill before or after a proposed change. */
export interface Resource {
  description: string;
  isDisabled: boolean;
  isPublic: boolean;
  owner: string;
  tags: string[];
  /** Versions by label, with `latest`. */
  labels: Record<string, string>;
  versions: { version: string; state: 'draft' | 'online' | 'offline'; md5: string }[];
  /** Covers the latest version and a few versions that the change affects. */
  contents: {
    version: string;
    prompt?: {
      template: string;
      variables: { name: string; defaultValue: string | null; description: string | null }[];
    };
    /** A file has no `text` if it is binary or too large. */
    files?: { path: string; bytes: number; md5: string; isExecutable: boolean; text: string | null }[];
  }[];
}

/** The comment with which the console closes a proposal whose contents it has published in an emergency. */
export const EMERGENCY = 'Its texts were published in an emergency.';

/** The closing comment for an emergency change of approval rules. */
export const EMERGENCY_RULES = 'Its rules were set in an emergency.';

/** The last comment of the user who has ended a proposal. */
export const closingComment = ({ comments, endedBy, endedMs }: Proposal): Proposal['comments'][number] | undefined =>
  comments.findLast(one => one.user === endedBy && one.atMs <= endedMs);

/** Whether it was published in an emergency. To the server, it is rejected or withdrawn. */
export const isEmergencyPublished = (one: Proposal): boolean =>
  (one.phase === 'rejected' || one.phase === 'withdrawn') &&
  closingComment(one)?.text === (one.rules ? EMERGENCY_RULES : EMERGENCY);

export const canApprove = (one: Proposal, user: string | null): boolean =>
  one.phase === 'open' &&
  one.canPublish &&
  user !== null &&
  !one.editors.includes(user) &&
  !one.approvals.includes(user);

/** Whether the next step is up to this user. */
export function waitsFor(one: Proposal, user: string | null): boolean {
  if (one.phase !== 'open') return false;
  if (one.author === user && (one.isOutdated || one.error !== '')) return true;
  if (one.isOutdated) return false;
  return one.isApproved ? one.canPublish && one.schedule === null : canApprove(one, user);
}

const targetOf = ({ namespaceId, groupName, dataId, grayName }: Proposed): string =>
  JSON.stringify([namespaceId, groupName, dataId, grayName]);

/**
 * The proposal that has taken the place of one that cannot be published any more. The server keeps no link between them. So it is the
 * next one for the same configs, or for some of them, with the same author, reason or contents.
 */
export function successorOf(one: Proposal, all: readonly Proposal[]): Proposal | undefined {
  const texts = new Map(one.configs.map(config => [targetOf(config), config.newMd5]));
  const isLater = (other: Proposal): boolean =>
    other.id > one.id &&
    (one.phase === 'open' || other.openedMs >= one.endedMs) &&
    (other.phase !== 'withdrawn' || isEmergencyPublished(other));
  const isAlike = ({ author, reason, configs }: Proposal): boolean =>
    configs.length > 0 &&
    configs.every(config => texts.has(targetOf(config))) &&
    (author === one.author ||
      (reason !== '' && reason === one.reason) ||
      configs.every(config => texts.get(targetOf(config)) === config.newMd5));
  return all.filter(other => isLater(other) && isAlike(other)).sort((first, second) => first.id - second.id)[0];
}

/** How long an unread rejection is shown to the author, ms. */
const TOLD_MS = 14 * 86_400_000;

/** The proposals that wait for a user, with own ones that were rejected, unless their ids are among those `read` or they were proposed again. */
export const waitingFor = (
  all: readonly Proposal[],
  user: string | null,
  read: readonly number[],
  nowMs: number,
): Proposal[] =>
  all.filter(one =>
    one.phase === 'rejected'
      ? one.author === user &&
        one.endedBy !== user &&
        !isEmergencyPublished(one) &&
        nowMs - one.endedMs < TOLD_MS &&
        !read.includes(one.id) &&
        !successorOf(one, all)
      : waitsFor(one, user),
  );

/** The distinct names that a proposal changes. Backing configs use the name of their MCP server or agent. */
export function namesOf({ configs, rotation }: Proposal): string[] {
  if (rotation && configs.length === 0) return [rotation.name];
  const once = new Map(
    configs.map(one => [JSON.stringify([one.namespaceId, one.subject ?? [one.groupName, one.dataId]]), one]),
  );
  return [...once.values()].map(one => one.subject ?? one.dataId);
}

export const namespacesOf = ({ configs, rules, rotation }: Proposal): string[] => [
  ...new Set([rules, rotation, ...configs].flatMap(one => one?.namespaceId ?? [])),
];
