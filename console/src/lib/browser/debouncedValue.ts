import { useEffect, useState } from 'react';

/** Follows `value` once it has stopped changing for `pauseMs`. */
export function useDebounced<Value>(value: Value, pauseMs: number): Value {
  const [last, setLast] = useState(value);
  useEffect(() => {
    const later = setTimeout(() => setLast(value), pauseMs);
    return () => clearTimeout(later);
  }, [value, pauseMs]);
  return last;
}
