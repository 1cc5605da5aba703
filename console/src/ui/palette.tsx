// One field that finds configs, texts, services, AI entries, proposals, machines, users and pages while the user types, and offers
// what can be done with them.

import { type KeyboardEvent, useEffect, useId, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useLocation, useNavigate } from 'react-router';
import { setInstancesEnabled } from '../lib/services/instanceOverrides';
import { useDebounced } from '../lib/browser/debouncedValue';
import { FOUND } from '../lib/navigation/paths';
import { parseQuery } from '../lib/navigation/paletteQuery';
import { useRefresh } from '../session';
import { RollBackDialog } from './rollbackDialog';
import type { BufferedKeys } from './palette/bufferedKeys';
import { useSearchResults } from './palette/serverSearches';
import { type Act, type Item, useCommandActions, useGroups } from './palette/items';
import { Dialog } from './dialogs';
import { TakeOffline } from './takeOfflineDialog';
import { useNotify } from './actionNotice';
import { useWithSelection } from '../lib/navigation/selectedNamespace';

/** A search begins after such a pause in typing, ms. */
const PAUSE_MS = 120;
/** A search in the texts of all configs costs the server more. */
const LONG_PAUSE_MS = 400;
const HALF_HOUR_S = 1_800;

export function Palette({ early, onClose }: { early: BufferedKeys; onClose: () => void }) {
  const [act, setAct] = useState<Act | null>(null);
  if (act?.what === 'back') return <RollBackDialog name={act.name} onClose={onClose} />;
  if (act?.what === 'out') return <TakeOfflineNow act={act} onClose={onClose} />;
  return <Find early={early} onClose={onClose} onAct={setAct} />;
}

function TakeOfflineNow({ act, onClose }: { act: Extract<Act, { what: 'out' }>; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  return (
    <TakeOffline
      working={act.working}
      seconds={HALF_HOUR_S}
      onClose={onClose}
      onDo={async (some, seconds) => {
        await setInstancesEnabled(some, false, seconds);
        notify({
          text: t('Took {{count}} instances offline.', { count: some.length }),
          undo: () => setInstancesEnabled(some, true),
        });
        await refresh();
      }}
    />
  );
}

function Find({ early, onClose, onAct }: { early: BufferedKeys; onClose: () => void; onAct: (act: Act) => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  const withSelection = useWithSelection();
  const { pathname } = useLocation();
  const id = useId();
  const [typed, setTyped] = useState(early.text);
  /** The row that Enter takes. Another text begins at the first one. */
  const [chosen, setChosen] = useState({ at: 0, typed: '' });
  /** The query for which Enter was pressed before the results arrived. */
  const [hurried, setHurried] = useState(early.isEntered ? early.text : null);
  const asked = useDebounced(typed, PAUSE_MS);
  const command = parseQuery(asked);
  const text = asked.trim();
  const finds = useSearchResults(text, useDebounced(typed, LONG_PAUSE_MS) === asked);
  // A text such as “undo log” is both a command and a search.
  const targets = useSearchResults(command.verb ? command.text : '', false);
  const actions = useCommandActions(command, targets);
  const results = useGroups({ text, finds, here: pathname });
  const isDone = asked === typed && targets.areNamesDone && (actions.items.length > 0 || finds.isDone);
  const groups = [actions, ...results].filter(group => group.items.length > 0);
  const items = groups.flatMap(group => group.items);
  const at = Math.min(chosen.typed === typed ? chosen.at : 0, items.length - 1);
  const take = (item: Item | undefined): void => {
    if (!item) return;
    if (item.act) return onAct(item.act);
    onClose();
    // A phone would open its keyboard.
    void go(withSelection(item.to!), { state: matchMedia('(min-width: 720px)').matches ? FOUND : null });
  };
  useEffect(() => {
    if (hurried === typed && isDone) take(items[0]);
  });
  const onKey = (event: KeyboardEvent): void => {
    const steps: Record<string, number> = { ArrowDown: 1, ArrowUp: -1 };
    const step = steps[event.key];
    if (event.key === 'Enter' && !event.nativeEvent.isComposing) {
      event.preventDefault();
      if (isDone || (chosen.typed === typed && chosen.at > 0)) take(items[at]);
      else setHurried(typed);
    }
    if (step === undefined || items.length === 0) return;
    event.preventDefault();
    const next = (at + step + items.length) % items.length;
    setChosen({ at: next, typed });
    document.getElementById(`${id}-${next}`)?.scrollIntoView({ block: 'nearest' });
  };
  return (
    <Dialog title={t('Search everything')} open onClose={onClose}>
      <input
        type="search"
        role="combobox"
        // Otherwise the dialog selects the buffered input, and the next keystroke replaces it.
        autoFocus
        aria-expanded={items.length > 0}
        aria-controls={id}
        aria-autocomplete="list"
        aria-activedescendant={items.length > 0 ? `${id}-${at}` : undefined}
        aria-label={t('Search everything')}
        placeholder={t('Name, content, IP address, or “roll back …”')}
        value={typed}
        onChange={event => setTyped(event.target.value)}
        onKeyDown={onKey}
      />
      <div className="hits" role="listbox" id={id} aria-label={t('Results')} aria-busy={!isDone}>
        {groups.map((group, position) => (
          <div role="group" key={position} aria-labelledby={`${id}-group-${position}`}>
            <p id={`${id}-group-${position}`} className="quiet">
              {group.name}
            </p>
            {group.items.map(item => {
              const place = items.indexOf(item);
              return (
                <div
                  key={item.id}
                  role="option"
                  id={`${id}-${place}`}
                  aria-selected={place === at}
                  onClick={() => take(item)}
                  onPointerMove={() => place !== at && setChosen({ at: place, typed })}
                >
                  <span>{item.title}</span>
                  {item.hint && <span className="quiet">{item.hint}</span>}
                </div>
              );
            })}
          </div>
        ))}
      </div>
      {items.length === 0 && isDone && <p className="second">{t('No results.')}</p>}
    </Dialog>
  );
}
