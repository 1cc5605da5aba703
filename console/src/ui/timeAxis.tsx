// Lines and events over one time axis.

import { useLayoutEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { formatClockTime, formatCount } from '../lib/common/numberAndTimeFormat';
import { scaleFor } from '../lib/cluster/loadSeries';
import type { Span } from '../lib/common/timeRanges';

export interface LaneOf {
  name: string;
  values: (number | null)[];
  /** Whether a current value above zero is a fault. */
  countsErrors?: boolean;
}

export interface Mark {
  atMs: number;
  /** The label inside the mark. */
  many: string;
  /** The event description. */
  text: string;
  to: string;
  isBad: boolean;
}

const SECONDS_SHOWN_BELOW_MS = 600_000;

/** `marksFor`: returns the marks that fit an axis of the given width. */
export function Axis({
  span,
  lanes,
  marksFor,
  count,
}: {
  span: Span;
  lanes: LaneOf[];
  marksFor: (widthPx: number) => Mark[];
  count: string;
}) {
  const { t } = useTranslation();
  const room = useRef<HTMLDivElement>(null);
  const [widthPx, setWidthPx] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidthPx(entry!.contentRect.width));
    observer.observe(room.current!);
    return () => observer.disconnect();
  }, []);
  const marks = widthPx > 0 ? marksFor(widthPx) : [];
  const wide = span.toMs - span.fromMs;
  const labelOf = (at: Date): string =>
    wide < SECONDS_SHOWN_BELOW_MS
      ? `${formatClockTime(at)}:${String(at.getSeconds()).padStart(2, '0')}`
      : formatClockTime(at);
  const left = (ms: number): string => `${Math.min(99.5, Math.max(0.5, ((ms - span.fromMs) / wide) * 100))}%`;
  return (
    <div className="lanes">
      <dl>
        {lanes.map(lane => (
          <Lane key={lane.name} {...lane} />
        ))}
        <div className="lane marks">
          <dt>
            {t('Changes')} <b>{count}</b>
          </dt>
          <dd />
        </div>
      </dl>
      <div className="pins" ref={room}>
        {marks.map(mark => (
          <Link
            key={`${mark.atMs} ${mark.text}`}
            to={mark.to}
            className={mark.isBad ? 'x' : undefined}
            style={{ left: left(mark.atMs) }}
            title={mark.text}
            aria-label={mark.text}
          >
            <span>{mark.many}</span>
          </Link>
        ))}
      </div>
      <div className="axis" aria-hidden="true">
        {[0, 0.25, 0.5, 0.75, 1].map(part => (
          <span key={part}>{labelOf(new Date(span.fromMs + part * wide))}</span>
        ))}
      </div>
    </div>
  );
}

function Lane({ name, values, countsErrors = false }: LaneOf) {
  const peak = Math.max(...values.map(value => value ?? 0));
  const top = scaleFor(peak);
  const place = (value: number, at: number): string =>
    `${(at / (values.length - 1)) * 600},${(40 - (value / top) * 40).toFixed(1)}`;
  const known = values.flatMap((value, at) => (value === null ? [] : [{ value, at }]));
  const line = known.map(({ value, at }) => place(value, at)).join('L');
  const now = known.at(-1);
  return (
    <div className={countsErrors && now?.value ? 'lane errors' : 'lane'}>
      <dt>
        {name} <b>{now ? `${formatCount(now.value)} /s` : '–'}</b>
      </dt>
      <dd>
        <span className="scale" aria-hidden="true">
          {[top, top / 2, 0].map(value => (
            <span key={value}>{formatCount(value)}</span>
          ))}
        </span>
        <svg viewBox="0 0 600 40" preserveAspectRatio="none" aria-hidden="true">
          <path className="gridlines" d="M0,0H600M0,20H600M0,40H600" />
          {known.length > 1 && (
            <>
              <path className="area" d={`M${place(0, known[0]!.at)}L${line}L${place(0, now!.at)}Z`} />
              <path d={`M${line}`} />
            </>
          )}
        </svg>
      </dd>
    </div>
  );
}
