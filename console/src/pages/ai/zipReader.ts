// Reads zip files, such as those of skills, to show and compare what they hold. The server checks an upload again.

import type { FileEntry } from '@zip.js/zip.js';
import i18next from 'i18next';

export interface SkillFile {
  /** `null`: it is not text. */
  text: string | null;
  bytes: number;
  /** CRC-32, for comparing binary files. */
  crc: number;
}

/** Files by their paths. */
export type Files = Map<string, SkillFile>;

/** The file that makes a folder a skill. */
export const MAIN = 'SKILL.md';

/** The limits of the server (crates/domain/src/ai/skill.rs). */
const PACKED_MAX = 10 << 20;
const UNPACKED_MAX = 50 << 20;
const FILES_MAX = 500;

const tooLarge = (): Error =>
  new Error(i18next.t('A skill is limited to 500 files, 10 MiB compressed and 50 MiB uncompressed.'));
const unreadable = (): Error => new Error(i18next.t('This file is not a valid zip file.'));

const isOfMacos = (path: string): boolean =>
  path.split('/').some(part => part === '__MACOSX' || part === '.DS_Store' || part.startsWith('._'));

/** A path as the server reads it. Windows writes Chinese names in GBK, and some of its tools separate folders by `\`. */
function pathOf(raw: Uint8Array): string {
  const text = new TextDecoder().decode(raw);
  const path = text.includes('\ufffd') ? new TextDecoder('gbk').decode(raw) : text;
  return (path.includes('/') ? path : path.replaceAll('\\', '/')).replace(/^\.\/(?=.)/, '');
}

/** The files of an archive by their paths, without folders and the metadata of macOS. */
async function entriesIn(zip: Blob): Promise<Map<string, FileEntry>> {
  const { BlobReader, ZipReader } = await import('./zipLibrary');
  // Nothing is written to a disk, and the server decides which paths are valid.
  const reader = new ZipReader(new BlobReader(zip), { useWebWorkers: false, strictness: 'tolerant' });
  const entries = await reader.getEntries().catch(() => Promise.reject(unreadable()));

  const files = new Map<string, FileEntry>();
  for (const entry of entries) {
    const path = pathOf(entry.rawFilename);
    if (!entry.directory && !path.endsWith('/') && !isOfMacos(path)) files.set(path, entry);
  }
  return files;
}

/** The library stops at the declared size, so a limit on that size also limits the memory. */
async function unpack(entry: FileEntry): Promise<ArrayBuffer> {
  if (entry.uncompressedSize > UNPACKED_MAX) throw tooLarge();
  return entry.arrayBuffer().catch(() => Promise.reject(unreadable()));
}

function textIn(content: ArrayBuffer): string | null {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(content);
    return text.includes('\0') ? null : text;
  } catch {
    return null;
  }
}

/** For each path, a function that unpacks this file alone. */
export async function readersIn(zip: Blob): Promise<Map<string, () => Promise<ArrayBuffer>>> {
  const entries = await entriesIn(zip);
  return new Map([...entries].map(([path, entry]) => [path, () => unpack(entry)]));
}

export async function unzip(zip: Blob): Promise<Files> {
  if (zip.size > PACKED_MAX) throw tooLarge();
  const entries = await entriesIn(zip);
  const unpackedBytes = [...entries.values()].reduce((sum, entry) => sum + entry.uncompressedSize, 0);
  if (entries.size > FILES_MAX || unpackedBytes > UNPACKED_MAX) throw tooLarge();

  const files: Files = new Map();
  for (const [path, entry] of entries) {
    const content = await unpack(entry);
    files.set(path, { text: textIn(content), bytes: content.byteLength, crc: entry.crc32 ?? 0 });
  }
  return files;
}

/** The files in the topmost folder that has a `SKILL.md`. That file comes first. */
export function skillIn(files: Files): Files {
  const paths = [...files.keys()].sort();
  const [main] = paths
    .filter(path => path === MAIN || path.endsWith(`/${MAIN}`))
    .sort((one, other) => one.split('/').length - other.split('/').length);
  if (main === undefined) throw new Error(i18next.t('This file does not contain SKILL.md.'));
  const folder = main.slice(0, -MAIN.length);
  const inside = [main, ...paths.filter(path => path !== main && path.startsWith(folder))];
  return new Map(inside.map(path => [path.slice(folder.length), files.get(path)!]));
}
