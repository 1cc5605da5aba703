// Events, newest first, with the diff and the rollback of each change.

import { useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { AuditRow } from '../api/auditTypes';
import type { Member, NodeOutage } from '../api/clusterTypes';
import type { ConfigName } from '../api/configTypes';
import { get } from '../api/requests';
import { actionLabelOf, targetOf } from '../lib/audit/rowFormat';
import type { ActivityEvent, Login, Loss } from '../lib/audit/activityEvents';
import { configPath, servicePath } from '../lib/navigation/paths';
import { punct } from '../lib/common/punctuation';
import { reasonOfRow } from '../lib/audit/changeReasons';
import { PAGE_SIZE } from '../lib/configs/historyVersions';
import { useSession } from '../session';
import { Listed, TargetName, WhenCell, WhoCell, useTargetDetails, useWho } from './auditCells';
import { ApprovalMarks, EmergencyMark } from './changeReason';
import { ChangeDialog, RollBackDialog, useCanRollBack } from './lazyChangeDialogs';
import { Columns } from './tableColumns';
import { NamespaceName } from './namespaceLabels';
import { BreakableText } from './breakableText';

type Asked = { what: 'difference' | 'back'; row: AuditRow } | null;

/** Maximum number of configs for which the page shows how many clients are updated. */
const COUNTED_MAX = 8;

/** The newest publish of each config among these. A filter or the end of the period may hide a later one. */
function newestOf(all: ActivityEvent[]): Set<number> {
  const seen = new Map<string, number>();
  for (const { act } of all) {
    const config = act && targetOf(act).config;
    const path = config && configPath(config);
    if (path && act.action === 'config.publish' && !seen.has(path) && seen.size < COUNTED_MAX)
      seen.set(path, act.number);
  }
  return new Set(seen.values());
}

/** `withEffect`: adds the Impact column, which takes extra requests. Required for events other than changes. */
export function Events({
  all,
  caption,
  withEffect = false,
}: {
  all: ActivityEvent[];
  caption: string;
  withEffect?: boolean;
}) {
  const { t } = useTranslation();
  const [asked, setAsked] = useState<Asked>(null);
  const newest = newestOf(withEffect ? all : []);
  const config = asked && targetOf(asked.row).config;
  return (
    <>
      <table className="events">
        <caption className="hidden">{caption}</caption>
        <Columns
          names={[
            t('Time'),
            t('Target'),
            [t('User'), 'no-phone'],
            ...(withEffect ? [[t('Impact'), 'no-phone'] as [string, string]] : []),
            [t('Action'), 'hidden'],
          ]}
        />
        <tbody>
          {all.map(one =>
            one.act ? (
              <Act
                key={one.act.number}
                row={one.act}
                withEffect={withEffect}
                isNewest={newest.has(one.act.number)}
                onAsk={what => setAsked({ what, row: one.act })}
              />
            ) : one.login ? (
              <OfLogin key={JSON.stringify(one.login)} login={one.login} />
            ) : one.member ? (
              <OfNode key={`${one.atMs} ${one.member.id}`} {...one} />
            ) : (
              <OfLoss
                key={`${one.atMs} ${servicePath(one.loss.namespaceId, one.loss.groupName, one.loss.name)} ${String(one.isBack)}`}
                loss={one.loss}
                isBack={one.isBack}
                atMs={one.atMs}
              />
            ),
          )}
        </tbody>
      </table>
      <Suspense>
        {asked?.what === 'difference' && <ChangeDialog row={asked.row} onClose={() => setAsked(null)} />}
        {asked?.what === 'back' && config && (
          <RollBackDialog name={config} atMs={asked.row.atMs} onClose={() => setAsked(null)} />
        )}
      </Suspense>
    </>
  );
}

function Act({
  row,
  withEffect,
  isNewest,
  onAsk,
}: {
  row: AuditRow;
  withEffect: boolean;
  isNewest: boolean;
  onAsk: (what: 'difference' | 'back') => void;
}) {
  const { t } = useTranslation();
  const { target, about } = useTargetDetails(row);
  const who = useWho(row);
  const canRollBack = useCanRollBack(target.config);
  return (
    <tr>
      <WhenCell ms={row.atMs} />
      <th scope="row">
        <TargetName target={target} />
        <EmergencyMark change={row} />
        <ApprovalMarks change={row} />
        <span className="under" title={row.action}>
          <Listed parts={[t(actionLabelOf(row)), ...about]} />
        </span>
        <span className="under only-phone">{who || row.address}</span>
        {row.reason && <span className="under">{reasonOfRow(row)}</span>}
      </th>
      <WhoCell who={who} address={row.address} />
      {withEffect && (
        <td className="no-phone second nowrap">
          {isNewest && target.config && <Reached name={target.config} atMs={row.atMs} />}
        </td>
      )}
      <td className="n nowrap">
        {target.config && (
          <button type="button" className="button" onClick={() => onAsk('difference')}>
            {t('Show diff')}
          </button>
        )}
        {canRollBack && (
          <button type="button" className="button" onClick={() => onAsk('back')}>
            {t('Roll back…')}
          </button>
        )}
        {target.versions && (
          <Link className="button" to={target.versions}>
            {row.version ? t('Show diff') : t('Versions')}
          </Link>
        )}
      </td>
    </tr>
  );
}

/** The listeners of the version published at this time; `null` if it was superseded. */
async function arrivalOf(name: ConfigName, atMs: number): Promise<{ listening: number; current: number } | null> {
  const { pageItems } = await get('v3/console/cs/history/list', {
    ...name,
    pageNo: 1,
    pageSize: PAGE_SIZE,
  });
  const last = pageItems.find(one => one.publishType !== 'gray');
  if (last?.modifyTime !== atMs || last.opType.trim() === 'D') return null;
  return get('v3/console/rnacos/configs/listeners', { ...name, first: 0 });
}

/** How many of those that listen are up to date, as long as no later change has replaced this one. */
function Reached({ name, atMs }: { name: ConfigName; atMs: number }) {
  const { t } = useTranslation();
  const { data } = useQuery({
    queryKey: ['reached', name, atMs],
    queryFn: () => arrivalOf(name, atMs),
    refetchInterval: ({ state }) =>
      state.data === null ? false : state.data && state.data.current < state.data.listening ? 5_000 : 15_000,
    gcTime: 0,
    retry: false,
  });
  if (!data || data.listening === 0) return null;
  return (
    <span className={data.current < data.listening ? 'warn' : undefined}>
      {t('{{current}} of {{all}} listeners are up to date', { current: data.current, all: data.listening })}
    </span>
  );
}

function OfLogin({ login }: { login: Login }) {
  const { t } = useTranslation();
  const events = { loggedIn: t('Logged in'), refused: t('Login failed'), lockedOut: t('Locked out') };
  return (
    <tr>
      <WhenCell ms={login.atMs} />
      <th scope="row">
        {login.user}
        <span className={login.event === 'loggedIn' ? 'under' : 'under warn'}>
          {t('{{error}}, {{count}} times', { error: events[login.event], count: login.count })}
        </span>
        <span className="under mono only-phone">{login.address}</span>
      </th>
      <WhoCell who={login.user} address={login.address} />
      <td className="no-phone" />
      <td />
    </tr>
  );
}

function OfNode({
  member,
  silence,
  isBack,
  atMs,
}: {
  member: Member;
  silence: NodeOutage;
  isBack: boolean;
  atMs: number;
}) {
  const { t } = useTranslation();
  const { node } = useSession();
  const lost = silence.mayBeOlder
    ? t('Unreachable from node {{node}}, possibly since earlier', { node })
    : t('Unreachable from node {{node}}', { node });
  return (
    <tr>
      <WhenCell ms={atMs} />
      <th scope="row">
        <Link to="/cluster">{t('Node {{id}}', { id: member.id })}</Link>
        <span className={isBack ? 'under' : 'under bad'}>{isBack ? t('Reachable again') : lost}</span>
      </th>
      <td className="no-phone second">–</td>
      <td className="no-phone" />
      <td />
    </tr>
  );
}

function OfLoss({ loss, isBack, atMs }: { loss: Loss; isBack: boolean; atMs: number }) {
  const { t } = useTranslation();
  return (
    <tr>
      <WhenCell ms={atMs} />
      <th scope="row">
        <Link to={servicePath(loss.namespaceId, loss.groupName, loss.name)}>
          <BreakableText text={loss.name} dots />
        </Link>
        <span className={isBack ? 'under' : 'under bad'}>
          {isBack ? t('Instances recovered') : t('Lost all instances')}
          {punct(', ')}
          <NamespaceName id={loss.namespaceId} />
          {punct(', ')}
          {loss.groupName}
          {!isBack && loss.lastAddress && `${punct(', ')}${loss.lastAddress}`}
        </span>
      </th>
      <td className="no-phone second">–</td>
      <td className={isBack || loss.subscribers === 0 ? 'no-phone second' : 'no-phone bad'}>
        {!isBack && loss.subscribers > 0 && t('{{count}} callers', { count: loss.subscribers })}
      </td>
      <td className="n nowrap">
        <Link className="button" to={`${servicePath(loss.namespaceId, loss.groupName, loss.name)}/callers`}>
          {t('Show callers')}
        </Link>
      </td>
    </tr>
  );
}
