// Finds the encrypted configs of an exported zip file that have no data key. The format is in crates/domain/src/archive.

import { readersIn } from '../../pages/ai/zipReader';

const normal = (path: string): string => (path.includes('/') ? path : path.replaceAll('\\', '/')).replace(/^\.\//, '');

type Row = Partial<Record<string, string>>;

/** The rows of `.metadata.yml`. All values are strings, also a name such as `0o17`. */
async function rowsIn(list: string): Promise<Row[]> {
  const { parse } = await import('yaml');
  const parsed = parse(list, { schema: 'failsafe', logLevel: 'error' }) as { metadata?: Row[] } | null;
  return parsed?.metadata ?? [];
}

const hasDataKey = ({ encryptedDataKey = '' }: Row): boolean => !['', 'null', '~'].includes(encryptedDataKey);

/** Maximum number of configs that the warning names. */
const NAMED_MAX = 20;

/** The configs whose Data ID indicates client-side encryption, and that have no encrypted data key in the file. */
export async function encryptedConfigsWithoutKey(zip: Blob): Promise<string[]> {
  const files = new Map([...(await readersIn(zip))].map(([path, read]) => [normal(path), read]));
  const paths = [...files.keys()].sort((one, other) => one.split('/').length - other.split('/').length);
  const encrypted = paths.map(path => path.split('/').slice(-2)).filter(([, dataId]) => dataId?.startsWith('cipher-'));
  if (encrypted.length === 0) return [];

  const readList = files.get(paths.find(path => `/${path}`.endsWith('/.metadata.yml')) ?? '');
  const rows = readList ? await rowsIn(new TextDecoder().decode(await readList())) : [];
  const withKey = new Set(rows.filter(hasDataKey).map(row => `${row.group} / ${row.dataId}`));
  const names = encrypted.map(name => name.join(' / '));
  return names.filter(name => !withKey.has(name)).slice(0, NAMED_MAX);
}
