import { useQuery } from '@tanstack/react-query';
import { Suspense, useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Member } from '../api/clusterTypes';
import { ApiError, get, post, remove } from '../api/requests';
import type { Schemas } from '../api/schema';
import { formatBytes, formatCount } from '../lib/common/numberAndTimeFormat';
import { isFailed, toleratedFailures, votersOf } from '../lib/cluster/nodeHealth';
import { lazyComponent } from '../lib/browser/lazyImport';
import { useRefresh, useSession } from '../session';
import { Columns } from '../ui/tableColumns';
import { Command } from '../ui/copyButton';
import { Loaded, Missing } from '../ui/queryStates';
import { BreakableText } from '../ui/breakableText';
import { FormDialog, STAY } from '../ui/dialogs';
import { PageHeader } from '../ui/pageHeader';
import { useFilters } from '../ui/urlFilters';
import { useReplicaState, useTolerance, useUnreachableSince } from './cluster/healthTexts';
import { Notices, useMembers } from './cluster/memberQueryAndNotices';

const Chart = lazyComponent(() => import('../ui/chart'), 'Chart');

export function Cluster() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const members = useMembers();
  const [removed, setRemoved] = useState<Member | null>(null);
  const [leader, setLeader] = useState<Member | null>(null);
  const roles: Record<string, string> = {
    leader: t('Leader'),
    follower: t('Follower'),
    candidate: t('Candidate'),
    learner: t('Learner (catching up)'),
  };
  const space: Record<string, string> = { low: t('disk almost full'), critical: t('disk full: writes are rejected') };
  const stateOf = useReplicaState();
  const sinceOf = useUnreachableSince();
  const all = members.data ?? [];
  const up = all.filter(one => one.isReachable).length;
  const reachable =
    up === all.length
      ? t('All {{count}} nodes are reachable.', { count: all.length })
      : t('{{up}} of {{all}} nodes are reachable.', { up, all: all.length });
  const tolerance = useTolerance(all);
  const isDegraded = all.some(isFailed);
  const last = Math.max(0, ...all.map(one => one.committed));
  return (
    <>
      <PageHeader title={t('Cluster')} about={members.data && `${reachable} ${isDegraded ? '' : tolerance}`} />
      {isDegraded && (
        <div className={toleratedFailures(votersOf(all)) > 0 ? 'note warn' : 'note bad'} role="status">
          <p>
            <strong>{tolerance}</strong>
          </p>
        </div>
      )}
      <Notices members={all} />
      <Loaded query={members}>
        {found => (
          <div className="scroll">
            <table>
              <Columns
                names={[
                  t('Node'),
                  t('Status'),
                  [t('Lag (log entries)'), 'n no-phone'],
                  [t('Clients'), 'n no-phone'],
                  [t('Memory'), 'n no-phone'],
                  [t('Free disk'), 'n no-phone'],
                  [t('Version'), 'no-phone wide-only'],
                  [t('Action'), 'hidden'],
                ]}
              />
              <tbody>
                {found.map(one => (
                  <tr key={one.id}>
                    <th scope="row">
                      {t('Node {{id}}', { id: one.id })}{' '}
                      <span className="mono under">
                        <BreakableText text={one.httpAddress || one.address} />
                        {!one.httpAddress && ' (gRPC)'}
                      </span>
                    </th>
                    <td className={one.isReachable ? 'second' : 'bad'}>
                      {one.isReachable ? (roles[one.role] ?? one.role) : t('not responding')}
                      {!one.isReachable && <span className="under">{sinceOf(one)}</span>}
                      {space[one.space] && <span className="warn"> {space[one.space]}</span>}
                      {stateOf(one) && (
                        <span className={isFailed(one) ? 'under bad' : 'under warn'}>{stateOf(one)}</span>
                      )}
                    </td>
                    <td className="n no-phone">{one.isReachable ? formatCount(last - one.applied) : '–'}</td>
                    <td className="n no-phone">{one.isReachable ? formatCount(one.clients) : '–'}</td>
                    <td className="n no-phone">{one.isReachable ? formatBytes(one.memoryBytes) : '–'}</td>
                    <td className="n no-phone">{one.isReachable ? formatBytes(one.freeBytes) : '–'}</td>
                    <td className="no-phone wide-only second">{one.version}</td>
                    <td className="n nowrap">
                      {one.isReachable && one.role === 'follower' && (
                        <button type="button" className="button" onClick={() => setLeader(one)}>
                          {t('Transfer leadership…')}
                        </button>
                      )}{' '}
                      {found.length > 1 && (
                        <button type="button" className="button" onClick={() => setRemoved(one)}>
                          {t('Remove…')}
                        </button>
                      )}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        )}
      </Loaded>
      <Capacity members={all} />
      <Trends />
      {all.length > 0 && (
        <>
          <div className="section">
            <h2>{t('Add a node')}</h2>
          </div>
          <p className="pad second" style={{ paddingTop: 0 }}>
            {t(
              'Start the node with an unused ID and the address of any member. It joins the cluster and replicates all data.',
            )}
          </p>
          <Command
            text={`RNACOS_RAFT_NODE_ID=${Math.max(...all.map(one => one.id)) + 1} RNACOS_RAFT_JOIN_ADDR=${all[0]!.address} RNACOS_CLUSTER_TOKEN=… RNACOS_ENABLE_OPEN_API_AUTH=… rnacos`}
          />
        </>
      )}
      {leader && (
        <FormDialog
          title={t('Transfer leadership to node {{id}}?', { id: leader.id })}
          action={t('Transfer leadership')}
          onClose={() => setLeader(null)}
          onDo={async () => {
            await post('v3/console/rnacos/leader', { node: leader.id });
            await refresh();
          }}
        >
          <p className="second">{t('Writes are delayed by a few milliseconds.')}</p>
        </FormDialog>
      )}
      {removed && <RemoveNode removed={removed} all={all} onClose={() => setRemoved(null)} />}
    </>
  );
}

/** The fraction of a limit at which nodes warn. */
const LOW_FROM = 0.8;

/** The memory of a typical instance, as in the server's log (docs/operations/capacity.md). */
const INSTANCE_BYTES = 600;

/** How much of each limit the nodes use. */
function Capacity({ members }: { members: Member[] }) {
  const { t } = useTranslation();
  const reporting = members.filter(one => one.shares.length > 0);
  if (reporting.length === 0) return null;
  const limits: [of: string, name: string][] = [
    ['memory', t('Memory')],
    ['connections', t('Connections')],
    ['registry', t('Instances')],
    ['listeners', t('Listeners and subscriptions')],
    ['answers', t('Response cache')],
  ];
  const cell = (one: Member, of: string) => {
    const share = one.shares.find(share => share.of === of);
    const used = share ? Math.min(1, share.used / Math.max(1, share.max)) : 0;
    const amount = of === 'connections' ? formatCount : formatBytes;
    return (
      <td key={of} className={used > LOW_FROM && of !== 'answers' ? 'n warn' : 'n'}>
        {share ? t('{{percent}} % of {{max}}', { percent: Math.round(used * 100), max: amount(share.max) }) : '–'}
        {share && of === 'registry' && (
          <span className="under">
            {t('up to {{number}} instances', { number: formatCount(share.max / INSTANCE_BYTES) })}
          </span>
        )}
      </td>
    );
  };
  return (
    <>
      <div className="section">
        <h2>{t('Capacity in use')}</h2>
      </div>
      <div className="scroll" role="region" aria-label={t('Capacity in use')} tabIndex={0}>
        <table>
          <Columns names={[t('Node'), ...limits.map(([, name]): [string, string] => [name, 'n'])]} />
          <tbody>
            {reporting.map(one => (
              <tr key={one.id}>
                <th scope="row" className="nowrap">
                  {t('Node {{id}}', { id: one.id })}
                </th>
                {limits.map(([of]) => cell(one, of))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

/** Only the leader knows whether the other nodes would have a quorum, so the dialog shows its answer. */
function RemoveNode({ removed, all, onClose }: { removed: Member; all: Member[]; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [refusal, setRefusal] = useState('');
  const removeNode = async (): Promise<unknown> => {
    try {
      await remove('v3/console/rnacos/members', { node: removed.id });
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 400)) throw error;
      setRefusal(error.message);
      return STAY;
    }
    return refresh();
  };
  return (
    <FormDialog
      title={t('Remove node {{id}}?', { id: removed.id })}
      action={t('Remove node {{id}}', { id: removed.id })}
      danger
      isDone={refusal !== ''}
      onClose={onClose}
      onDo={removeNode}
    >
      {refusal ? (
        <p className="bad" role="alert">
          <strong>{t('The node was not removed.')}</strong> {refusal}
        </p>
      ) : (
        <Consequences removed={removed} all={all} />
      )}
    </FormDialog>
  );
}

function Consequences({ removed, all }: { removed: Member; all: Member[] }) {
  const { t } = useTranslation();
  const session = useSession();
  const voters = votersOf(all);
  const [before, after] = [toleratedFailures(voters), toleratedFailures(voters.filter(one => one.id !== removed.id))];
  return (
    <ul className="stack bullets">
      <li>{t('The node stops and cannot rejoin with its data directory.')}</li>
      {removed.role === 'leader' && (
        <li className="warn">
          {t('This node is the leader. Writes are briefly delayed while the other nodes elect a new one.')}
        </li>
      )}
      {removed.id === session.node && (
        <li className="warn">
          {t('This page is served by this node and will stop working. Open the console of another node.')}
        </li>
      )}
      {removed.clients > 0 && (
        <li>{t('{{count}} connected clients will switch to other nodes.', { count: removed.clients })}</li>
      )}
      <li className={after <= 0 ? 'bad' : ''}>
        {after < 0 && voters.some(isFailed)
          ? t('Other nodes are unavailable. The server refuses a removal that would leave no quorum.')
          : after <= 0
            ? t('After the removal, one more node failure stops all writes.')
            : t('Tolerated node failures after the removal: {{after}} (now {{before}}).', { after, before })}
      </li>
    </ul>
  );
}

export type Point = Schemas['TrendPoint'];

export type NodeMetrics = Schemas['NodeTrend'];

type Measure = Exclude<keyof Point, 'atMs'>;

const percent = (value: number): string => `${Math.round(value * 100)} %`;

export function Trends() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const range = filter('range') || 'hour';
  const query = useQuery({
    queryKey: ['trends', range],
    queryFn: () => get('v3/console/rnacos/trends', { range }),
    refetchInterval: 10_000,
  });
  const charts = useMemo(() => chart(query.data ?? [], range, id => t('Node {{id}}', { id })), [query.data, range, t]);
  const titles: [Measure, string, ((value: number) => string)?][] = [
    ['http', t('HTTP requests per second')],
    ['grpc', t('gRPC requests per second')],
    ['changes', t('Changes per second')],
    ['pushes', t('Pushes per second')],
    ['clients', t('Connected clients')],
    ['cpu', t('CPU'), percent],
    ['memory', t('Memory'), formatBytes],
  ];
  return (
    <>
      <div className="section">
        <h2>{t('Load')}</h2>
        <div className="row">
          <fieldset className="segments">
            <legend className="hidden">{t('Time')}</legend>
            {['hour', 'day'].map(one => (
              <label key={one}>
                <input
                  type="radio"
                  name="range"
                  checked={range === one}
                  onChange={() => setFilters({ range: one === 'hour' ? '' : one })}
                />
                {one === 'hour' ? t('Last hour') : t('Last 24 hours')}
              </label>
            ))}
          </fieldset>
        </div>
      </div>
      <Missing query={query}>{t('Load data is unavailable.')}</Missing>
      {query.error && charts.times.length < 2 ? null : charts.times.length < 2 ? (
        <p className="pad second">
          {t(
            'The nodes have just started. Charts appear after a few seconds, or after a few minutes for the 24-hour range.',
          )}
        </p>
      ) : (
        <Suspense fallback={null}>
          <div className="charts">
            {titles.map(([measure, title, format]) => (
              <Chart key={measure} title={title} times={charts.times} series={charts.series[measure]} format={format} />
            ))}
          </div>
        </Suspense>
      )}
    </>
  );
}

/** Points of all nodes on one axis; their clocks and moments differ by some seconds. */
function chart(
  nodes: NodeMetrics[],
  range: string,
  nameOf: (node: number) => string,
): { times: number[]; series: Record<Measure, { name: string; values: (number | null)[] }[]> } {
  const step = range === 'day' ? 300 : 10;
  const place = (point: Point): number => Math.round(point.atMs / 1000 / step) * step;
  const times = [...new Set(nodes.flatMap(one => (one.points ?? []).map(place)))].sort((one, other) => one - other);
  const of = (measure: Measure) =>
    nodes.map(one => {
      const known = new Map((one.points ?? []).map(point => [place(point), point[measure]]));
      return { name: nameOf(one.node), values: times.map(at => known.get(at) ?? null) };
    });
  const measures: Measure[] = ['http', 'grpc', 'pushes', 'changes', 'cpu', 'clients', 'memory'];
  return {
    times,
    series: Object.fromEntries(measures.map(measure => [measure, of(measure)])) as Record<
      Measure,
      ReturnType<typeof of>
    >,
  };
}
