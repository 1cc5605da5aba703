// Reads zip files, such as those of skills, to show and compare what they hold. The server checks an upload again.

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

/** Signatures of the end of a zip file, and of an entry in its directory. */
const END = 0x06054b50;
const ENTRY = 0x02014b50;
/** Methods of compression. */
const STORED = 0;
const DEFLATED = 8;
/** A size that is in the extra field of Zip64. */
const IN_ZIP64 = 0xffffffff;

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

interface Packed {
  path: string;
  method: number;
  crc: number;
  from: number;
  to: number;
}

/** The entries that the directory at the end of the file lists. */
function directory(view: DataView): Packed[] {
  const [short, long] = [(at: number) => view.getUint16(at, true), (at: number) => view.getUint32(at, true)];
  const all: Packed[] = [];
  try {
    let end = view.byteLength - 22;
    while (long(end) !== END) end -= 1;
    for (let at = long(end + 16); long(at) === ENTRY; at += 46 + short(at + 28) + short(at + 30) + short(at + 32)) {
      const path = pathOf(new Uint8Array(view.buffer, at + 46, short(at + 28)));
      let extra = at + 46 + short(at + 28);
      const [, size = 0, header = 0] = [24, 20, 42]
        .map(field => long(at + field))
        .map((value, place, values) => {
          if (value !== IN_ZIP64) return value;
          while (short(extra) !== 1) extra += 4 + short(extra + 2);
          return long(extra + 4 + 8 * values.slice(0, place).filter(one => one === IN_ZIP64).length);
        });
      const from = header + 30 + short(header + 26) + short(header + 28);
      all.push({ path, method: short(at + 10), crc: long(at + 16), from, to: from + size });
    }
  } catch {
    // An offset leads out of the file.
    throw unreadable();
  }
  return all;
}

/** Unpacks at most `room` bytes, whatever the file declares. */
async function unpack(packed: Blob, method: number, room: number): Promise<ArrayBuffer> {
  if (method === STORED && packed.size > room) throw tooLarge();
  if (method === STORED) return packed.arrayBuffer();
  if (method !== DEFLATED) throw unreadable();
  const reader = packed.stream().pipeThrough(new DecompressionStream('deflate-raw')).getReader();
  const parts: BlobPart[] = [];
  for (;;) {
    const { done, value } = await reader.read().catch(() => Promise.reject(unreadable()));
    if (done) return new Blob(parts).arrayBuffer();
    room -= value.length;
    if (room < 0) {
      await reader.cancel();
      throw tooLarge();
    }
    parts.push(value);
  }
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
  const entries = directory(new DataView(await zip.arrayBuffer())).filter(({ path }) => !isOfMacos(path));
  return new Map(
    entries.map(({ path, method, from, to }) => [path, () => unpack(zip.slice(from, to), method, UNPACKED_MAX)]),
  );
}

export async function unzip(zip: Blob): Promise<Files> {
  if (zip.size > PACKED_MAX) throw tooLarge();
  const entries = directory(new DataView(await zip.arrayBuffer())).filter(
    ({ path }) => !path.endsWith('/') && !isOfMacos(path),
  );
  if (entries.length > FILES_MAX) throw tooLarge();
  const files: Files = new Map();
  let room = UNPACKED_MAX;
  for (const { path, method, crc, from, to } of entries) {
    const content = await unpack(zip.slice(from, to), method, room);
    room -= content.byteLength;
    files.set(path, { text: textIn(content), bytes: content.byteLength, crc });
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
