// Numbers and times as the console writes them, in both languages.

/** `11.2k`, from 10,000 on. */
export function formatCount(value: number): string {
  if (!Number.isFinite(value)) return '–';
  if (value >= 1e6) return `${(value / 1e6).toFixed(1)}M`;
  if (value >= 1e4) return `${(value / 1e3).toFixed(1)}k`;
  if (value > 0 && value < 0.05) return '<0.1';
  return value < 10 && value % 1 !== 0 ? value.toFixed(1) : Math.round(value).toLocaleString('en-US');
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

export function formatBytes(value: number): string {
  let unit = 0;
  while (value >= 1024 && unit < UNITS.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${value < 10 && unit > 0 ? value.toFixed(1) : Math.round(value)} ${UNITS[unit]}`;
}

const two = (value: number): string => String(value).padStart(2, '0');

export const formatClockTime = (at: Date): string => `${two(at.getHours())}:${two(at.getMinutes())}`;

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** A compact timestamp for lists. Older timestamps include the day or the date. */
export const formatTime = (ms: number, language: string, now = new Date()): string =>
  ms ? told(new Date(ms), language, now, formatClockTime) : '–';

/** A timestamp with seconds, to distinguish versions within one minute. */
export const formatTimeWithSeconds = (ms: number, language: string, now = new Date()): string =>
  ms ? told(new Date(ms), language, now, at => `${formatClockTime(at)}:${two(at.getSeconds())}`) : '–';

function told(at: Date, language: string, now: Date, time: (at: Date) => string): string {
  const midnight = new Date(now.getFullYear(), now.getMonth(), now.getDate()).getTime();
  const isChinese = language.startsWith('zh');
  if (at.getTime() >= midnight) return time(at);
  if (at.getTime() >= midnight - 86_400_000) return `${isChinese ? '昨天' : 'Yesterday'} ${time(at)}`;
  if (at.getFullYear() !== now.getFullYear()) {
    const day = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
    return time === formatClockTime ? day : `${day} ${time(at)}`;
  }
  const day = isChinese ? `${two(at.getMonth() + 1)}-${two(at.getDate())}` : `${at.getDate()} ${MONTHS[at.getMonth()]}`;
  return `${day} ${time(at)}`;
}

/** The full timestamp with its time zone, for tooltips. */
export const fullTimestamp = (ms: number): string => (ms ? new Date(ms).toString() : '');

const DAYS = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat'];

/** A time that the user has set: with its day and zone, since its readers may be elsewhere, and how far away it is. */
export function formatSchedule(ms: number, language: string, now = new Date()): string {
  const at = new Date(ms);
  const east = -at.getTimezoneOffset();
  const [hours, minutes] = [Math.floor(Math.abs(east) / 60), Math.abs(east) % 60];
  const zone = east === 0 ? 'UTC' : `UTC${east > 0 ? '+' : '-'}${hours}${minutes ? `:${two(minutes)}` : ''}`;
  const left = Math.round((ms - now.getTime()) / 60_000) || 1;
  const [count, unit] =
    Math.abs(left) < 120
      ? [left, 'minute' as const]
      : Math.abs(left) < 2_880
        ? [left / 60, 'hour' as const]
        : [left / 1_440, 'day' as const];
  const away = new Intl.RelativeTimeFormat(language).format(Math.round(count), unit);
  const year = at.getFullYear() === now.getFullYear() ? '' : at.getFullYear();
  if (language.startsWith('zh'))
    return `${year && `${year}年`}${at.getMonth() + 1}月${at.getDate()}日 周${'日一二三四五六'[at.getDay()]} ${formatClockTime(at)}（${zone}，${away}）`;
  return `${DAYS[at.getDay()]} ${at.getDate()} ${MONTHS[at.getMonth()]}${year && ` ${year}`}, ${formatClockTime(at)} (${zone}), ${away}`;
}

/** A message of the server for a page: with a capital letter, unless it begins with a name, and with quotes for its backticks. */
export const formatMessage = (said: string): string =>
  said
    .replace(/`([^`]+|`)`/g, '“$1”')
    .replace(/(?<=, found |而不是 )[-.:,[\]{}]+$/, '“$&”')
    .replace(/^[a-z](?=[a-z]*,? )(?<!^r(?=nacos))/, first => first.toUpperCase());

/** Formats a server message as a complete sentence. */
export function sentence(said: string): string {
  const text = formatMessage(said.trim());
  return text === '' || /[.!?。！？]$/.test(text) ? text : `${text}${/\p{Script=Han}/u.test(text) ? '。' : '.'}`;
}

export const messageOf = (error: unknown): string => sentence(error instanceof Error ? error.message : String(error));
