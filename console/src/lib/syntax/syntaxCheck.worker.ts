// Parses content off the main thread, so that typing is not delayed.

import { findSyntaxIssue, formatted } from './syntaxCheck';

export interface Job {
  work: 'check' | 'format';
  type: string;
  text: string;
}

addEventListener('message', ({ data }: MessageEvent<Job>) => {
  postMessage(data.work === 'check' ? findSyntaxIssue(data.type, data.text) : formatted(data.type, data.text));
});
