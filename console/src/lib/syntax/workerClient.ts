// Checks and formats texts in a worker. A new job ends the one of its kind that runs: only the newest text matters.

import i18next from 'i18next';
import type { Job } from './syntaxCheck.worker';
import { REFERENCE } from '../secrets/references';

export const TYPES = ['text', 'json', 'xml', 'yaml', 'html', 'properties', 'toml'] as const;

export const canCheck = (type: string): boolean => ['json', 'xml', 'yaml', 'toml'].includes(type);

/** The type by which a text is checked, as on the server: the extension decides for a plain text. An encrypted one has none. */
export function syntaxOf(type: string, dataId: string, hasKey = false): string {
  if (hasKey || dataId.startsWith('cipher-')) return 'text';
  if (type !== 'text') return type;
  const extension = /\.(\w+)$/.exec(dataId)?.[1]?.toLowerCase().replace(/^yml$/, 'yaml') ?? '';
  return canCheck(extension) ? extension : type;
}

export const canFormat = (type: string): boolean => type === 'json' || type === 'yaml';

export interface SyntaxIssue {
  message: string;
  /** 1-based; `null` if unknown. */
  line: number | null;
}

/** A newer job has ended this one. */
export class Superseded extends Error {}

interface Latest {
  job: Job;
  result: Promise<unknown>;
  /** Frees the worker for the next job, cancelling a running one. */
  take: () => Worker | null;
}

const latest = new Map<Job['work'], Latest>();

const hire = (): Worker => new Worker(new URL('./syntaxCheck.worker.ts', import.meta.url), { type: 'module' });

function run(job: Job): Promise<unknown> {
  const last = latest.get(job.work);
  if (last && last.job.type === job.type && last.job.text === job.text) return last.result;
  const worker = last?.take() ?? hire();
  let isDone = false;
  let fail: (error: Error) => void = () => {};
  const result = new Promise<unknown>((resolve, reject) => {
    fail = error => {
      worker.terminate();
      reject(error);
    };
    worker.onmessage = ({ data }: MessageEvent<unknown>) => {
      isDone = true;
      resolve(data);
    };
  });
  worker.onerror = ({ message }) => {
    latest.delete(job.work);
    // An error without a message means that the worker failed to load.
    fail(new Error(message || i18next.t('The server is not responding.')));
  };
  const take = (): Worker | null => {
    if (isDone) return worker;
    fail(new Superseded());
    return null;
  };
  latest.set(job.work, { job, result, take });
  worker.postMessage(job);
  return result;
}

/** The first syntax error of a text. */
export async function check(type: string, text: string): Promise<SyntaxIssue | null> {
  // Workers have no parser for XML; the one of the page is quick.
  if (type === 'xml') return ofXml(text);
  if (!canCheck(type) || text.trim() === '') return null;
  // As on the server, a word that is valid with and without quotes replaces each reference to a secret.
  return (await run({
    work: 'check',
    type,
    text: text.replace(REFERENCE, reference => 'true'.padEnd(reference.length)),
  })) as SyntaxIssue | null;
}

export const format = async (type: string, text: string): Promise<string | null> =>
  (await run({ work: 'format', type, text })) as string | null;

function ofXml(text: string): SyntaxIssue | null {
  const error = new DOMParser().parseFromString(text, 'application/xml').querySelector('parsererror');
  if (!error) return null;
  // Chromium wraps the error in two sentences of its own.
  const [, line, message] = /line (\d+)[^:]*: ([^\n]*)/.exec(error.textContent) ?? [];
  return {
    message: message?.replace(/Below is a rendering.*$/, '') ?? error.textContent,
    line: line ? Number(line) : null,
  };
}
