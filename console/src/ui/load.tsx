// Load and events of a span: on the overview, and on the page that tells what happened.

import { useTranslation } from 'react-i18next';
import { actOf, targetOf } from '../lib/acts';
import { clock } from '../lib/format';
import type { Happened, Happening } from '../lib/happened';
import { sums } from '../lib/load';
import { numbered, pins } from '../lib/pins';
import type { Span } from '../lib/span';
import type { OfNode } from '../pages/cluster';
import { Axis } from './axis';

/** So many services are named on a mark. */
const NAMED_MAX = 3;

/** `nodes`: without them, only events are shown. `to`: the page of what has happened between two moments. */
export function Load({ span, nodes, happened, to }: { span: Span; nodes: OfNode[]; happened: Happened; to: (part: Span) => string }) {
  const { t } = useTranslation();
  const { all, hasMore } = happened;
  const wide = span.toMs - span.fromMs;
  const lanes = [
    { name: t('Requests'), values: sums(nodes, ['http', 'grpc'], span.fromMs, wide) },
    { name: t('Pushes'), values: sums(nodes, ['pushes'], span.fromMs, wide) },
    { name: t('Server errors'), values: sums(nodes, ['errors'], span.fromMs, wide) },
  ];
  const tell = (one: Happening): string => {
    if (one.act) {
      const { name, isText } = targetOf(one.act);
      return `${t(actOf(one.act))}, ${isText ? t(name) : name}`;
    }
    return one.isBack ? t('{{name}} has an instance again', { name: one.loss.name }) : t('{{name}} has lost its last instance', { name: one.loss.name });
  };
  const marks = pins(all, hasMore ? span.fromMs : undefined, wide).map(pin => {
    const changes = pin.rows.filter(one => one.act).length;
    const losses = pin.rows.filter(one => one.loss && !one.isBack);
    const [lost] = losses;
    const count = pin.hasMore ? t('{{many}} changes', { many: numbered(changes, true) }) : t('{{count}} changes', { count: changes });
    const ofServices = (lost ? losses : pin.rows.filter(one => one.loss)).map(tell);
    const named = [...ofServices.slice(0, NAMED_MAX), ...(ofServices.length > NAMED_MAX ? [t('and {{count}} more', { count: ofServices.length - NAMED_MAX })] : [])];
    const ofChanges = changes === 1 && pin.rows.length === 1 ? `${count}: ${tell(pin.rows[0]!)}` : count;
    const hasChanges = changes > 0 || pin.hasMore;
    const told = [named.length > 0 && `${t('{{count}} services', { count: ofServices.length })}: ${named.join(', ')}`, hasChanges && ofChanges].filter(Boolean).join('; ');
    // A red mark counts lost services, not the changes around them.
    const many = lost || !hasChanges ? String(ofServices.length) : numbered(changes, pin.hasMore);
    return { atMs: pin.fromMs, many, text: `${clock(new Date(lost?.atMs ?? pin.fromMs))} ${told}`, to: to({ fromMs: pin.fromMs, toMs: pin.toMs + 1 }), isBad: lost !== undefined };
  });
  return <Axis span={span} lanes={lanes} marks={marks} count={numbered(all.filter(one => one.act).length, hasMore)} />;
}
