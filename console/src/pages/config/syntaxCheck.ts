import { useEffect, useState } from 'react';
import { type SyntaxIssue, check } from '../../lib/syntax/workerClient';

/** The content is checked after this pause in typing, ms. */
const PAUSE_MS = 100;

export interface Checked {
  /** The result of the last check. */
  issue: SyntaxIssue | null;
  /** Whether the result applies to the current content. */
  isDone: boolean;
}

export function useChecked(type: string, text: string): Checked {
  const [last, setLast] = useState<{ type: string; text: string; issue: SyntaxIssue | null } | null>(null);
  useEffect(() => {
    let isWanted = true;
    const later = setTimeout(() => {
      const done = (issue: SyntaxIssue | null): void => {
        if (isWanted) setLast({ type, text, issue });
      };
      // A failed check is not a syntax error. It is reported at publish time.
      check(type, text).then(done, () => {});
    }, PAUSE_MS);
    return () => {
      isWanted = false;
      clearTimeout(later);
    };
  }, [type, text]);
  return { issue: last?.type === type ? last.issue : null, isDone: last?.type === type && last.text === text };
}
