// Proposals: what waits for whom, and making an outdated one anew on what is published now.

import type { ConfigName, Params } from '../api';
import { plain, withEndsOf } from './ends';
import { merge } from './merge';

export const PROPOSALS = 'v3/console/rnacos/proposals';

export interface Proposed extends ConfigName {
  /** Empty for the text that everybody else gets. */
  grayName: string;
}

export interface Proposal {
  id: number;
  /** Rises with each change of the texts or the time. Approvals count for one revision. */
  revision: number;
  author: string;
  reason: string;
  openedMs: number;
  configs: Proposed[];
  /** Set if it changes rules instead of configs. */
  rules: { namespaceId: string; rules: Rule[] } | null;
  /** The rules that there were when it was opened. */
  oldRules: Rule[];
  /** Whoever has written a part of it; they cannot approve it. */
  editors: string[];
  approvals: string[];
  comments: { user: string; atMs: number; text: string }[];
  schedule: { atMs: number; user: string } | null;
  phase: 'open' | 'published' | 'rejected' | 'withdrawn';
  endedBy: string;
  endedMs: number;
  error: string;
  /** How many others must approve. */
  needed: number;
  /** How many have, and may still publish it. */
  given: number;
  isApproved: boolean;
  isOutdated: boolean;
  /** Whether this user may write all that it changes. */
  canPublish: boolean;
}

export interface Rule {
  groupName: string;
  dataId: string;
  approvals: number;
}

/** A text of an open proposal, in the order of its configs. */
export interface ProposedText {
  /** `null`: the config is removed. */
  content: string | null;
  type: string | null;
  /** What is published now; `null`: nothing. */
  live: string | null;
  liveMd5: string;
  /** What an outdated text was made from, if the history still has it. */
  base: string | null;
  attributes: Params | null;
  /** The attributes that get another value; an empty value is none. Nodes of version 0.3 do not send them. */
  changedAttributes?: { name: string; live: string; proposed: string }[];
  isOutdated: boolean;
}

export const canApprove = (one: Proposal, user: string | null): boolean =>
  one.phase === 'open' && one.canPublish && user !== null && !one.editors.includes(user) && !one.approvals.includes(user);

/** Whether the next step is up to this user. */
export function waitsFor(one: Proposal, user: string | null): boolean {
  if (one.phase !== 'open') return false;
  if (one.author === user && (one.isOutdated || one.error !== '')) return true;
  if (one.isOutdated) return false;
  return one.isApproved ? one.canPublish && one.schedule === null : canApprove(one, user);
}

/** The text for the next revision: what was proposed, with what others have published meanwhile. */
export function renewed({ content, base, live, isOutdated }: ProposedText, names: { mine: string; theirs: string }): string {
  const proposed = plain(content ?? '');
  if (!isOutdated || live === null) return proposed;
  return merge(proposed, plain(base ?? ''), plain(live), names).text;
}

/** The changes of a proposal with other texts, as the server takes them. `texts` are those of the editor. */
export function changesOf(configs: readonly Proposed[], before: readonly ProposedText[], texts: readonly string[]): Params[] {
  return configs.map(({ namespaceId, groupName, dataId, grayName }, at) => {
    const { content, type, live, liveMd5, attributes } = before[at]!;
    const name = { namespaceId, groupName, dataId, grayName: grayName || undefined, md5: liveMd5 };
    if (content === null) return name;
    return { ...attributes, ...name, type, content: withEndsOf(live ?? content, texts[at]!) };
  });
}
