// An expanded row: differing keys, promotion buttons and a preview.

import { useQuery } from '@tanstack/react-query';
import { type ReactNode, Suspense, useEffect, useMemo, useRef } from 'react';
import { useTranslation } from 'react-i18next';
import { promotedContent } from '../../lib/environments/promotedContent';
import { withReturnsMarked } from '../../lib/text/invisibleChars';
import { type Keys, formatOf } from '../../lib/environments/keyValueParsing';
import { useNamespaceSettings } from '../../lib/namespaces/settings';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { type Row, canPromote } from '../../lib/environments/comparison';
import { useRights } from '../../session';
import { Loaded } from '../../ui/queryStates';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { bothOf } from './promoteDialog';
import { ByKey } from './differingKeys';

const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');
const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

interface Props {
  row: Row;
  stages: string[];
  /** The source and target selected on the page. */
  from: string;
  to: string;
  /** `null`: the contents are compared as a whole. */
  keys: (Keys | null)[] | null;
  differing: string[];
  onPromote: (from: string, to: string) => void;
}

export function ExpandedRow({ row, stages, from, to, keys, differing, onPromote }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const rights = useRights();
  const isChosenWay = canPromote(row, stages, from, to, rights);
  // Configs are promoted to the next environment, unless the page selects another target.
  const next = stages
    .slice(1)
    .flatMap((id, at) =>
      canPromote(row, stages, stages[at]!, id, rights) && !(stages[at] === from && id === to)
        ? [{ from: stages[at]!, to: id }]
        : [],
    );
  const ways = isChosenWay ? [{ from, to }, ...next] : next;
  const only = stages[row.cells.findIndex(Boolean)]!;
  return (
    <div className="opened">
      <div className="pad stack">
        {keys && differing.length > 0 && <ByKey row={row} stages={stages} keys={keys} differing={differing} />}
        {ways.length > 0 && (
          <div className="row">
            {ways.map(way => (
              <button
                key={`${way.from} ${way.to}`}
                type="button"
                className="button"
                onClick={() => onPromote(way.from, way.to)}
              >
                {t('Promote {{from}} to {{to}}…', { from: place(way.from), to: place(way.to) })}
              </button>
            ))}
          </div>
        )}
      </div>
      <Texts row={row} {...(ways[0] ?? { from: only, to: only })} />
    </div>
  );
}

/** Previews a promotion. If source and target are equal, shows the content. */
function Texts({ row, from, to }: { row: Row; from: string; to: string }) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const settings = useNamespaceSettings();
  const [ofSource, ofTarget] = [settings(from).mayDiffer, settings(to).mayDiffer];
  const { groupName, dataId, cells } = row;
  const query = useQuery({
    queryKey: ['texts', groupName, dataId, from, to, cells.map(one => one?.md5)],
    queryFn: () => bothOf({ namespaceId: from, groupName, dataId }, to),
  });
  const { source, target } = query.data ?? {};
  const after = useMemo(
    () => source && (promotedContent(source, target ?? null, [...ofSource, ...ofTarget]).text ?? source.content),
    [source, target, ofSource, ofTarget],
  );
  const type = formatOf(source?.type ?? null, dataId);
  const facts = { place: place(to), from: place(from) };
  return (
    <Loaded query={query}>
      {() => (
        <Suspense fallback={<div className="editor" />}>
          <InView>
            {from === to ? (
              <Editor
                key={source?.md5}
                text={after ?? ''}
                type={type}
                label={t('Content of {{name}}', { name: dataId })}
              />
            ) : after === target?.content ? (
              <p className="bar second">
                {t('{{place}} matches {{from}}, except for environment-specific keys.', facts)}
              </p>
            ) : (
              <Diff
                before={withReturnsMarked(target?.content ?? '')}
                after={withReturnsMarked(after ?? '')}
                type={type}
                labels={[t('{{place}} now', facts), t('{{place}} after promotion from {{from}}', facts)]}
              />
            )}
          </InView>
        </Suspense>
      )}
    </Loaded>
  );
}

/** Scrolls as far as needed to show the opened row. */
function InView({ children }: { children: ReactNode }) {
  const place = useRef<HTMLDivElement>(null);
  useEffect(() => {
    // New browsers return a promise, which an effect may not.
    void place.current?.closest('.opened')?.scrollIntoView({ block: 'nearest' });
  }, []);
  return <div ref={place}>{children}</div>;
}
