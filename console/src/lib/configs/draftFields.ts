// The fields of a draft, and how they follow what other users publish.

import type { Attributes } from '../../api/configTypes';
import { partsOf } from '../common/ipAddresses';
import type { Fields } from './drafts';

/** The fields that are attributes of the config, with their names in the API. */
export const ATTRIBUTE_OF = {
  type: 'type',
  description: 'desc',
  tags: 'configTags',
  application: 'appName',
} as const;

export type AttributeField = keyof typeof ATTRIBUTE_OF;

const ATTRIBUTE_FIELDS = Object.keys(ATTRIBUTE_OF) as AttributeField[];

export interface FieldEdits {
  /** What the user has entered. */
  values: Partial<Fields>;
  /** For an edited field, the published value that the edit began from. For the others, the last published value. */
  bases: Fields;
}

/** A field that both the user and a concurrent publish have changed, to different values. */
export interface FieldConflict {
  field: AttributeField;
  published: string;
  mine: string;
  /** For tags: the result of both changes. */
  merged?: string;
}

/** The value as the server stores it. */
const normalized = (field: AttributeField, value: string): string =>
  field === 'tags' ? partsOf(value).join(',') : value;

const isSame = (field: AttributeField, one: string, other: string): boolean =>
  normalized(field, one) === normalized(field, other);

/** The fields in which `values` differs from `published`. A reason alone changes nothing. */
export const changedFields = (values: Partial<Fields>, published: Fields): AttributeField[] =>
  ATTRIBUTE_FIELDS.filter(field => !isSame(field, values[field] ?? published[field], published[field]));

/** These fields as attributes of a publish; by default all. */
export const attributesIn = (fields: Fields, names = ATTRIBUTE_FIELDS): Attributes =>
  Object.fromEntries(names.map(field => [ATTRIBUTE_OF[field], normalized(field, fields[field])]));

/** Gives the fields that the user has not changed their published values. Returns `edits` itself if they have them. */
export function followPublished(edits: FieldEdits, published: Fields): FieldEdits {
  const edited = changedFields(edits.values, edits.bases);
  const outdated = changedFields(published, edits.bases).filter(field => !edited.includes(field));
  if (outdated.length === 0) return edits;
  return {
    values: withoutFields(edits.values, outdated),
    bases: { ...edits.bases, ...Object.fromEntries(outdated.map(field => [field, published[field]])) },
  };
}

export function conflictsOf({ values, bases }: FieldEdits, published: Fields): FieldConflict[] {
  const theirs = changedFields(published, bases);
  const contested = changedFields(values, published).filter(field => theirs.includes(field));
  return contested.map(field => {
    const mine = values[field] ?? '';
    const merged = field === 'tags' ? mergeTags(mine, bases.tags, published.tags) : undefined;
    return { field, published: published[field], mine, merged };
  });
}

function mergeTags(mine: string, base: string, theirs: string): string {
  const myTags = partsOf(mine);
  const baseTags = partsOf(base);
  const kept = partsOf(theirs).filter(tag => myTags.includes(tag) || !baseTags.includes(tag));
  const added = myTags.filter(tag => !baseTags.includes(tag));
  return [...new Set([...kept, ...added])].join(',');
}

export const withoutFields = (values: Partial<Fields>, names: readonly string[]): Partial<Fields> =>
  Object.fromEntries(Object.entries(values).filter(([name]) => !names.includes(name)));

/** The edits that remain after `sent` was published: those that were made during the request. */
export function afterPublish({ values, bases }: FieldEdits, sent: FieldEdits): FieldEdits {
  const names = Object.keys(values) as (keyof Fields)[];
  const published = names.filter(name => values[name] === sent.values[name]);
  return { values: withoutFields(values, published), bases: { ...bases, ...sent.values, why: '' } };
}

/** The edits after the publish of `sent` was reverted. Later edits take precedence. */
export const afterUndo = ({ values }: FieldEdits, sent: FieldEdits): FieldEdits => ({
  values: { ...sent.values, ...values },
  bases: sent.bases,
});
