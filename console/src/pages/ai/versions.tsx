// The versions of an entry: the diff between any two, and what can be done with each.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { aiPath } from '../../lib/ai/entries';
import { punct } from '../../lib/common/punctuation';
import { useRights } from '../../session';
import { Pager } from '../../ui/pager';
import { Time } from '../../ui/timestamp';
import { useFilters } from '../../ui/urlFilters';
import { Delete } from './delete';
import { Compared } from './diffs';
import { type Entry, type Version, isResource, mainVersion } from './entryLoading';
import { Marks } from './sharedComponents';
import { RollBack, goesBack } from './rollback';
import { ChangeVersionState } from './availabilityDialogs';

const SIZE = 50;

interface Asked {
  what: 'back' | 'online' | 'offline' | 'delete';
  version: string;
}

export function Versions({ entry }: { entry: Entry }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const canWrite = useRights().ai('w', entry.namespaceId, entry.name);
  const [asked, setAsked] = useState<Asked | null>(null);
  const { versions } = entry;
  const find = (version: string): Version | undefined => versions.find(one => one.version === version);
  const chosen = find(filter('to')) ?? find(mainVersion(entry))!;
  const others = versions.filter(one => one !== chosen);
  /** Defaults to the previous version, so that the diff shows the selected version's changes. */
  const other =
    others.find(one => one.version === filter('from')) ?? versions[versions.indexOf(chosen) + 1] ?? others.at(-1);
  const [older, newer] =
    other && versions.indexOf(other) < versions.indexOf(chosen) ? [chosen, other] : [other, chosen];
  const first = (Math.max(1, Number(filter('page')) || 1) - 1) * SIZE;
  const choose = (changes: Record<string, string>): void => setFilters({ page: filter('page'), ...changes });
  const pick = ({ version }: Version): void =>
    choose({ to: version, from: version === entry.latest ? '' : entry.latest });
  const close = (): void => setAsked(null);
  return (
    <div className="split list">
      <div className="fill">
        <table className="versions entry-versions">
          <caption className="hidden">{t('Versions, newest first')}</caption>
          <tbody>
            {versions.slice(first, first + SIZE).map(one => (
              <tr
                key={one.version}
                className={!older ? undefined : one === older ? 'older' : one === newer ? 'newer' : undefined}
                onClick={() => pick(one)}
              >
                <td style={{ width: 1 }}>
                  <input
                    type="radio"
                    name="version"
                    checked={one === chosen}
                    onChange={() => pick(one)}
                    aria-label={t('Version {{version}}', { version: one.version })}
                  />
                </td>
                <th scope="row">
                  <Link
                    to={`${aiPath(entry.kind, entry.namespaceId, entry.name)}?${new URLSearchParams({ version: one.version })}`}
                    onClick={event => event.stopPropagation()}
                  >
                    {one.version}
                  </Link>
                  <Marks entry={entry} version={one} />
                  <span className="under">{[one.author, one.message].filter(Boolean).join(punct(': '))}</span>
                </th>
                <td className="n">
                  <Time ms={one.atMs} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
        <Pager total={versions.length} size={SIZE} what={t('{{count}} versions', { count: versions.length })} />
      </div>
      <div className="fill">
        {filter('to') && filter('to') !== chosen.version && (
          <div className="note" role="status">
            <p>{t('Version {{version}} does not exist.', { version: filter('to') })}</p>
          </div>
        )}
        <div className="bar row between">
          {other ? (
            <label className="row">
              {t('Compare {{version}} with', { version: chosen.version })}
              <select
                value={other.version}
                onChange={event => choose({ to: chosen.version, from: event.target.value })}
              >
                {others.map(one => (
                  <option key={one.version}>{one.version}</option>
                ))}
              </select>
            </label>
          ) : (
            <span className="second">{t('This is the only version.')}</span>
          )}
          {canWrite && <Actions entry={entry} chosen={chosen} other={other} onAsk={setAsked} />}
        </div>
        <Compared name={entry} before={older?.version ?? ''} after={newer.version} />
      </div>
      {asked?.what === 'back' && <RollBack name={entry} version={asked.version} onClose={close} />}
      {(asked?.what === 'online' || asked?.what === 'offline') && (
        <ChangeVersionState name={entry} version={asked.version} isOn={asked.what === 'online'} onClose={close} />
      )}
      {asked?.what === 'delete' && <Delete name={entry} version={asked.version} onClose={close} />}
    </div>
  );
}

function Actions({
  entry,
  chosen,
  other,
  onAsk,
}: {
  entry: Entry;
  chosen: Version;
  other?: Version;
  onAsk: (asked: Asked) => void;
}) {
  const { t } = useTranslation();
  const { version, state } = chosen;
  const isEarlier = (one: Version): boolean => goesBack(entry, one.version);
  // A higher version of a prompt or skill that is offline becomes the latest when it is brought online.
  const canBeChosen = (one: Version): boolean =>
    isEarlier(one) || one.isRolledBack || (!isResource(entry) && one.version !== entry.marked);
  const targets = [chosen, other].filter(
    (one): one is Version => one !== undefined && one.state !== 'draft' && canBeChosen(one),
  );
  const button = (asked: Asked, text: string, className = 'button') => (
    <button key={`${asked.what} ${asked.version}`} type="button" className={className} onClick={() => onAsk(asked)}>
      {text}
    </button>
  );
  return (
    <span className="row">
      {targets.map((one, at) =>
        button(
          { what: 'back', version: one.version },
          isEarlier(one)
            ? t('Roll back to version {{version}}…', { version: one.version })
            : t('Set {{version}} as latest…', { version: one.version }),
          at === 0 && state === 'online' ? 'button main' : 'button',
        ),
      )}
      {state === 'draft' && button({ what: 'online', version }, t('Publish {{version}}…', { version }), 'button main')}
      {state === 'offline' && button({ what: 'online', version }, t('Bring {{version}} online…', { version }))}
      {state === 'online' &&
        entry.kind !== 'agent' &&
        button({ what: 'offline', version }, t('Take {{version}} offline…', { version }))}
      {button({ what: 'delete', version }, t('Delete version {{version}}…', { version }), 'button danger')}
    </span>
  );
}
