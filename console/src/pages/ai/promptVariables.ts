// The variables in a prompt template, with their defaults and descriptions.

import type { Prompt, Variable } from './entryLoading';

/** Edits of one variable. Unedited fields follow the published version, including concurrent changes. */
export type Edit = Partial<Omit<Variable, 'name'>>;

export const namesIn = (template: string): string[] => [
  ...new Set([...template.matchAll(/\{\{([\p{L}\p{N}_.-]+)\}\}/gu)].map(found => found[1]!)),
];

/** All variables of a template that was based on `published`. A variable is removed with its last occurrence. */
export function variablesOf(
  template: string,
  published: Prompt,
  edits: ReadonlyMap<string, Edit> = new Map(),
): Variable[] {
  const [now, before] = [namesIn(template), namesIn(published.template)];
  const kept = published.variables.filter(({ name }) => now.includes(name) || !before.includes(name));
  const added = now
    .filter(name => !kept.some(one => one.name === name))
    .map(name => ({ name, defaultValue: null, description: null }));
  return [...kept, ...added].map(one => ({ ...one, ...edits.get(one.name) }));
}

/** The variables to store with a version: published ones, and those with a default or a description. */
export const declared = (variables: Variable[], published: Prompt): Variable[] =>
  variables.filter(
    one =>
      one.defaultValue !== null ||
      one.description !== null ||
      published.variables.some(({ name }) => name === one.name),
  );
