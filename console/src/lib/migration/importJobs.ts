// Response types and helpers for server-side imports.

import type { Schemas } from '../../api/schema';
import { pathOf } from '../navigation/paths';

export type Outcome = Schemas['ImportOutcome'];

export type Job = Schemas['ImportJob'];

/** The error if nothing could be read from the source; otherwise empty. */
export const failureOf = (job: Job): string =>
  (job.state !== 'running' && job.taken === 0 && job.report.brokenOff) || '';

/** The percentage of configs read; `null` if the total is unknown. */
export function percentOf({ configs, configsExpected }: Job): number | null {
  return configsExpected > 0 ? Math.min(100, Math.round((configs / configsExpected) * 100)) : null;
}

/** A report item with its server message. */
export interface Row {
  what: string;
  why: string;
}

export const ITEM_KINDS = [
  'config',
  'variant',
  'namespace',
  'service',
  'instance',
  'prompt',
  'skill',
  'user',
  'role',
  'permission',
  'other',
] as const;

export type ItemKind = (typeof ITEM_KINDS)[number];

/** The server begins the name of an item with its kind. */
const kindOf = (what: string): ItemKind =>
  ITEM_KINDS.find(kind => new RegExp(`^(a )?${kind === 'variant' ? '(variant|gray version)' : kind}s? `).test(what)) ??
  'other';

/** Rows by their kind, and within it by reason, so that a reason is read once. */
export function byKind(rows: Row[]): { kind: ItemKind; count: number; reasons: [why: string, items: string[]][] }[] {
  const kinds = rows.map(row => kindOf(row.what));
  return ITEM_KINDS.filter(kind => kinds.includes(kind)).map(kind => {
    const own = rows.filter((_, at) => kinds[at] === kind);
    const reasons = new Map<string, string[]>();
    for (const { what, why } of own) reasons.set(why, [...(reasons.get(why) ?? []), what]);
    return { kind, count: own.length, reasons: [...reasons] };
  });
}

/** The page of a config in the report, which names it `config public/DEFAULT_GROUP/shop.yaml`. */
export function pathOfItem(item: string): string | null {
  const parts = /^config ([^/]+)\/([^/]+)\/([^/]+)$/.exec(item);
  return parts && pathOf('config', ...parts.slice(1));
}
