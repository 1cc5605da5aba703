// Finds a config in an exported zip file, to show what an import changes. The server's rules are in crates/domain/src/archive.

import i18next from 'i18next';
import { readersIn } from '../../pages/ai/zipReader';
import { ATTRIBUTES, type Version } from './releases';

/** The list with all attributes, or the older one with applications alone. */
const LIST = /(?<=^|\/)\.meta(?:data)?\.yml$/;

const normal = (path: string): string => (path.includes('/') ? path : path.replaceAll('\\', '/')).replace(/^\.\//, '');

type Row = Partial<Record<string, string>>;

/** The row of a config in `.metadata.yml`. All values are strings, also a name such as `0o17`. */
async function rowIn(list: string, group: string, dataId: string): Promise<Row | undefined> {
  const { parse } = await import('yaml');
  const { metadata } = parse(list, { schema: 'failsafe', logLevel: 'error' }) as { metadata?: Row[] };
  const row = metadata?.find(one => one.group === group && one.dataId === dataId);
  return row && Object.fromEntries(Object.entries(row).filter(([, value]) => value !== 'null' && value !== '~'));
}

/** An import keeps the attributes that the row omits, except for the data key, which belongs to the content. */
function attributesIn(row: Row): Version['attributes'] {
  const type = row.type?.toLowerCase().replace(/^yml$/, 'yaml');
  const others = ATTRIBUTES.filter(name => name !== 'type' && !name.startsWith('gray'));
  const named = others.filter(name => name in row || name === 'encryptedDataKey');
  return { ...Object.fromEntries(named.map(name => [name, row[name] ?? ''])), ...(type && { type }) };
}

/** The content of a config, and its attributes as far as the file has them. */
export async function configIn(zip: Blob, group: string, dataId: string): Promise<Version> {
  const files = new Map([...(await readersIn(zip))].map(([path, read]) => [normal(path), read]));
  const paths = [...files.keys()].sort((one, other) => one.split('/').length - other.split('/').length);
  const textAt = async (path = ''): Promise<string> => {
    const read = files.get(path);
    if (!read) throw new Error(i18next.t('This config was not found in the file.'));
    return new TextDecoder('utf-8', { ignoreBOM: true }).decode(await read());
  };
  const usual = `${group}/${dataId}`;
  const listAt = paths.find(path => LIST.test(path));
  if (listAt === undefined)
    return { content: await textAt(paths.find(path => `/${path}`.endsWith(`/${usual}`))), attributes: {} };
  const [root, list] = [listAt.replace(LIST, ''), await textAt(listAt)];
  if (listAt.endsWith('.meta.yml')) {
    const key = `${group}.${dataId.replace(/\.(?=[^.]*$)/, '~')}.app=`;
    const line = list.split(/\r?\n/).find(one => one.startsWith(key));
    return { content: await textAt(root + usual), attributes: line ? { appName: line.slice(key.length) } : {} };
  }
  const row = await rowIn(list, group, dataId);
  return { content: await textAt(root + (row?.file ?? usual)), attributes: row ? attributesIn(row) : {} };
}

/** Each check reads the list of attributes again, so only this many configs are checked. */
const ENCRYPTED_CHECKED_MAX = 20;

/** The configs whose Data ID indicates client-side encryption, and that have no encrypted data key in the file. */
export async function encryptedConfigsWithoutKey(zip: Blob): Promise<string[]> {
  const names = [...(await readersIn(zip)).keys()].map(path => normal(path).split('/').slice(-2));
  const found: string[] = [];
  for (const [group = '', dataId = ''] of names
    .filter(name => name[1]?.startsWith('cipher-'))
    .slice(0, ENCRYPTED_CHECKED_MAX)) {
    const { attributes } = await configIn(zip, group, dataId);
    if (!attributes.encryptedDataKey) found.push(`${group} / ${dataId}`);
  }
  return found;
}
