// Proposals as the server returns them, and which ones need a user's attention.

import type { Schemas } from '../../api/schema';

export const PROPOSALS = 'v3/console/rnacos/proposals';

export type Proposed = Schemas['ProposedChange'];

export type Proposal = Schemas['ListedProposal'];

export type Rule = Schemas['ApprovalRule'];

/** Content of an open proposal, in the order of its configs. */
export type ProposedText = Schemas['ProposedContent'];

/** A prompt or a skill before or after a proposed change. */
export type Resource = Schemas['ResourceView'];

/** The last comment of the user who has ended a proposal. */
export const closingComment = ({ comments, endedBy, endedMs }: Proposal): Proposal['comments'][number] | undefined =>
  comments.findLast(one => one.user === endedBy && one.atMs <= endedMs);

/** Whether it was published in an emergency. Below feature level 10, its phase is then `rejected` or `withdrawn`. */
export const isEmergencyPublished = (one: Proposal): boolean => one.isEmergency === true;

/** Whether the server would accept this user's approval, and does not have it yet. */
export const canApprove = (one: Proposal, user: string | null): boolean =>
  one.phase === 'open' && one.canApprove && user !== null && !one.approvals.includes(user);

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
