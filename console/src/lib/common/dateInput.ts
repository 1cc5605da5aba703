// Parses date and 24-hour time input. Native time fields show AM and PM in some locales.

const two = (value: number): string => String(value).padStart(2, '0');

/** Date (`2026-01-31`) and time (`14:05`) in the browser's time zone; both empty without a timestamp. */
export function partsOf(ms: number | undefined): { day: string; time: string } {
  if (!ms) return { day: '', time: '' };
  const at = new Date(ms);
  return {
    day: `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`,
    time: `${two(at.getHours())}:${two(at.getMinutes())}`,
  };
}

/** Reads `9:05`, `09:05`, `0905` or `9`. */
export function timeOf(text: string): string | undefined {
  const found = /^([01]?\d|2[0-3])(?::?([0-5]\d))?$/.exec(text.trim());
  return found ? `${found[1]!.padStart(2, '0')}:${found[2] ?? '00'}` : undefined;
}

export const msOf = (day: string, time: string): number => new Date(`${day}T${time}`).getTime();
