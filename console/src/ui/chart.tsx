import { useEffect, useRef, useState } from 'react';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { formatClockTime, formatCount } from '../lib/common/numberAndTimeFormat';
import { punct } from '../lib/common/punctuation';
import { useShownTheme } from '../lib/browser/themeAndDensity';

export interface Series {
  name: string;
  values: (number | null)[];
}

const STROKES = ['--text-2', '--link', '--good', '--warn-fill', '--bad-fill'];

/** Name of the colour of a line; the same place has the same colour in all charts. */
const strokeOf = (at: number): string => STROKES[at % STROKES.length]!;

/** A time series chart. The cursor is synchronized across all charts on a page. */
export function Chart({
  title,
  times,
  series,
  format = formatCount,
}: {
  title: string;
  times: number[];
  series: Series[];
  format?: (value: number) => string;
}) {
  const place = useRef<HTMLDivElement>(null);
  const theme = useShownTheme();
  /** The time under the cursor; `null` for the latest. */
  const [at, setAt] = useState<number | null>(null);
  useEffect(() => {
    const parent = place.current!;
    const colour = (name: string): string => getComputedStyle(parent).getPropertyValue(name);
    const axis = { stroke: colour('--text-3'), grid: { show: false }, ticks: { show: false }, font: '11px sans-serif' };
    const plot = new uPlot(
      {
        width: parent.clientWidth,
        height: 110,
        cursor: { sync: { key: 'charts' }, drag: { x: false, y: false }, points: { size: 6 } },
        legend: { show: false },
        scales: { y: { range: (_, __, most) => [0, most > 0 ? most * 1.1 : 1] } },
        axes: [
          {
            ...axis,
            space: 70,
            values: (_, moments) => moments.map(at => formatClockTime(new Date(at * 1000))),
            incrs: [60, 300, 600, 900, 1800, 3600, 7200, 14_400, 21_600],
          },
          { ...axis, size: 52, space: 20, values: (_, values) => values.map(format) },
        ],
        series: [{}, ...series.map((_, at) => ({ stroke: colour(strokeOf(at)), width: 1.4, points: { show: false } }))],
        hooks: {
          setCursor: [
            plot => setAt(plot.cursor.left !== undefined && plot.cursor.left >= 0 ? (plot.cursor.idx ?? null) : null),
          ],
        },
      },
      [times, ...series.map(one => one.values)],
      parent,
    );
    const resized = new ResizeObserver(() => plot.setSize({ width: parent.clientWidth, height: 110 }));
    resized.observe(parent);
    return () => {
      resized.disconnect();
      plot.destroy();
    };
  }, [times, series, format, theme]);
  const shown = at !== null && at < times.length ? at : null;
  // Nodes report at different times, so each has its own latest value.
  const values = series.map(
    one => (shown === null ? one.values.findLast(value => value !== null) : one.values[shown]) ?? null,
  );
  const known = values.filter(value => value !== null);
  const sum = known.length ? format(known.reduce((sum, value) => sum + value, 0)) : '–';
  return (
    <figure>
      <figcaption className="row between">
        <span className="second">{title}</span>
        <span className="row">
          {shown !== null && <span className="quiet">{formatClockTime(new Date(times[shown]! * 1000))}</span>}
          {series.length > 1 &&
            series.map((one, line) => (
              <span key={one.name} className="second nowrap">
                <i className="line" style={{ background: `var(${strokeOf(line)})` }} /> {one.name}
                {punct(': ')}
                {values[line] === null || values[line] === undefined ? '–' : format(values[line])}
              </span>
            ))}
          {series.length === 1 && <b>{sum}</b>}
        </span>
      </figcaption>
      <div ref={place} className="chart" role="img" aria-label={`${title}${punct(': ')}${sum}`} />
    </figure>
  );
}
