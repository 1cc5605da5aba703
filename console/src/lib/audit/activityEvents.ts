// Cluster events visible to the user: changes, services that lost all instances, unreachable nodes and logins.

import type { AuditRow } from '../../api/auditTypes';
import type { Member, NodeOutage } from '../../api/clusterTypes';
import { type Params, get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { AI_KINDS } from '../ai/entries';
import { matches } from '../access/permissions';

export const ACTIVITY = 'v3/console/rnacos/activity';

/** A service outage in the last day, possibly resolved. */
export type Loss = Schemas['ServiceOutage'];

/** Logins of a user from an address, since the node has started. */
export type Login = Schemas['LoginRecord'];

export type ActivityEvent = { atMs: number } & (
  | { act: AuditRow; loss?: undefined; login?: undefined; member?: undefined }
  | { loss: Loss; isBack: boolean; act?: undefined; login?: undefined; member?: undefined }
  | { login: Login; act?: undefined; loss?: undefined; member?: undefined }
  | { member: Member; silence: NodeOutage; isBack: boolean; act?: undefined; loss?: undefined; login?: undefined }
);

/** Filter categories, each with its audit row kinds. */
export const KINDS = {
  configs: ['config', 'secret'],
  services: ['service', 'override'],
  proposals: ['proposal'],
  ai: AI_KINDS,
  namespaces: ['namespace', 'approvalRule', 'syntaxRule', 'quota', 'namespaceSetting'],
  access: ['user', 'role', 'permission', 'token', 'loginSetting'],
  administration: ['switch', 'webhook', 'clientLimit', 'follow', 'audit'],
  logins: [],
} as const;

export type Kind = keyof typeof KINDS;

/** The filter for events. Omitted fields match everything. */
export interface ActivityFilter {
  fromMs?: number;
  /** The exclusive end of the period. */
  toMs?: number;
  /** A part of a name, a user, an address or a reason. */
  part?: string;
  user?: string;
  namespaceId?: string;
  kind?: Kind;
  action?: string;
  emergency?: boolean;
}

/** Event types other than changes that the user may see. */
export interface EventVisibility {
  losses: boolean;
  logins: boolean;
  nodes: boolean;
}

/** The pagination cursor: an audit row ID, and a timestamp for other events. */
export interface ActivityCursor {
  below: number;
  beforeMs?: number;
}

export interface ActivityPage {
  /** Newest first. */
  all: ActivityEvent[];
  /** The page is full, and there are older changes. */
  hasMore: boolean;
  /** Set if the server has not looked at all rows. */
  older: ActivityCursor | null;
}

export const paramsOf = ({ kind, ...rest }: ActivityFilter): Params => ({
  ...rest,
  kind: kind && KINDS[kind].join(','),
});

const has = (part = '', ...texts: string[]): boolean =>
  texts.some(text => matches(`*${part.toLowerCase()}*`, text.toLowerCase()));

async function changes(
  wanted: ActivityFilter,
  pageSize: number,
  below?: number,
): Promise<{ items: AuditRow[]; next: number | null }> {
  return wanted.kind === 'logins' ? { items: [], next: null } : get(ACTIVITY, { ...paramsOf(wanted), pageSize, below });
}

async function losses({
  fromMs = 0,
  kind = 'services',
  part,
  user,
  namespaceId,
  action,
  emergency,
}: ActivityFilter): Promise<ActivityEvent[]> {
  if (kind !== 'services' || user || action || emergency) return [];
  const all = await get('v3/console/rnacos/services/lost', { fromMs });
  return all
    .filter(
      loss =>
        (!namespaceId || loss.namespaceId === namespaceId) &&
        has(part, loss.name, loss.groupName, loss.namespaceId, loss.lastAddress ?? ''),
    )
    .flatMap(loss => [
      { atMs: loss.atMs, loss, isBack: false },
      ...(loss.endMs && !loss.isDismissed ? [{ atMs: loss.endMs, loss, isBack: true }] : []),
    ]);
}

/** Applications log in all the time, so among other events only failed logins are shown, unless one asks for a user. */
async function logins({ kind, part, user, namespaceId, action, emergency }: ActivityFilter): Promise<ActivityEvent[]> {
  if ((kind && kind !== 'logins') || namespaceId || action || emergency) return [];
  const found = await get('v3/console/rnacos/access/logins');
  return found.logins
    .filter(
      login =>
        (user ? login.user === user : kind === 'logins' || login.event !== 'loggedIn') &&
        has(part, login.user, login.address),
    )
    .map(login => ({ atMs: login.atMs, login }));
}

async function silences({
  kind = 'administration',
  part,
  user,
  namespaceId,
  action,
  emergency,
}: ActivityFilter): Promise<ActivityEvent[]> {
  if (kind !== 'administration' || user || namespaceId || action || emergency) return [];
  const members = await get('v3/console/rnacos/members');
  return members
    .filter(member => has(part, `node ${member.id}`, member.address))
    .flatMap(member =>
      member.silences.flatMap(silence => [
        { atMs: silence.fromMs, member, silence, isBack: false },
        ...(silence.toMs ? [{ atMs: silence.toMs, member, silence, isBack: true }] : []),
      ]),
    );
}

/** The events of the period that are not changes, newest first. */
export async function fetchOtherEvents(wanted: ActivityFilter, sees: EventVisibility): Promise<ActivityEvent[]> {
  const lists = await Promise.all([
    sees.losses ? losses(wanted) : [],
    sees.logins ? logins(wanted) : [],
    sees.nodes ? silences(wanted) : [],
  ]);
  const { fromMs = 0, toMs = Infinity } = wanted;
  const events = lists.flat().filter(event => event.atMs >= fromMs && event.atMs < toMs);
  return events.sort((one, other) => other.atMs - one.atMs);
}

/** At most `size` changes, and the other events of the time that they span. */
export async function fetchActivity(
  wanted: ActivityFilter,
  sees: EventVisibility,
  size: number,
  from?: ActivityCursor,
): Promise<ActivityPage> {
  const [{ items, next }, others] = await Promise.all([
    changes(wanted, size, from?.below),
    fetchOtherEvents(wanted, sees),
  ]);
  const hasMore = items.length >= size && next !== null;
  const fromMs = hasMore ? items.at(-1)!.atMs : (wanted.fromMs ?? 0);
  const toMs = Math.min(wanted.toMs ?? Infinity, from?.beforeMs ?? Infinity);
  const all = [
    ...items.map((act): ActivityEvent => ({ atMs: act.atMs, act })),
    ...others.filter(one => one.atMs >= fromMs && one.atMs < toMs),
  ];
  return {
    all: all.sort((one, other) => other.atMs - one.atMs),
    hasMore,
    older: next === null ? null : { below: next, beforeMs: fromMs },
  };
}
