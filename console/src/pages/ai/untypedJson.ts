// Specifications and cards come from clients, so a field may have any type.

export type Row = Record<string, unknown>;

export const textOf = (value: unknown): string =>
  typeof value === 'string' ? value : typeof value === 'number' ? String(value) : '';

export const rowOf = (value: unknown): Row => (typeof value === 'object' && value !== null ? (value as Row) : {});

export const listOf = (value: unknown): Row[] => (Array.isArray(value) ? value.map(rowOf) : []);

export const textsOf = (value: unknown): string[] =>
  (Array.isArray(value) ? value : [value]).map(textOf).filter(Boolean);

export const without = (row: Row, ...names: string[]): Row =>
  Object.fromEntries(Object.entries(row).filter(([name]) => !names.includes(name)));

/** Sorts the fields by name, so that the diff shows only real changes. */
export const pretty = (value: unknown): string =>
  JSON.stringify(
    value,
    (_, part: unknown) =>
      typeof part === 'object' && part !== null && !Array.isArray(part)
        ? Object.fromEntries(Object.entries(part).sort(([one], [other]) => (one < other ? -1 : 1)))
        : part,
    2,
  );
