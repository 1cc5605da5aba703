// Choosing the environment-specific keys. The server keeps them for each namespace.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { setEnvironmentKeys, useNamespaceSettings } from '../../lib/namespaces/settings';
import { joinList } from '../../lib/common/punctuation';
import { forgetKeysOfBrowser, keysOfBrowser } from '../../lib/environments/comparison';
import { useRefresh, useRights, useSession } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { useNamespaceName } from '../../ui/namespaceLabels';

/** The environments whose keys this user may choose, and how to do that in all of them. */
function useChoice(stages: string[]): [writable: string[], set: (keys: string[], may: boolean) => Promise<void>] {
  const rights = useRights();
  const refresh = useRefresh();
  const writable = stages.filter(id => rights.all('w', 'config', id));
  const set = async (keys: string[], may: boolean): Promise<void> => {
    try {
      // The keys were chosen from configs, and are also meant for the environments that do not have them yet.
      for (const id of writable) await setEnvironmentKeys(id, keys, may, true);
    } finally {
      await refresh();
    }
  };
  return [writable, set];
}

/** One checkbox covers all environments: an address that is preserved in production must not be overwritten in staging. */
export function EnvironmentKeyToggle({ name, stages }: { name: string; stages: string[] }) {
  const { t } = useTranslation();
  const settings = useNamespaceSettings();
  const place = useNamespaceName();
  const attempt = useBackgroundAction();
  const [writable, set] = useChoice(stages);
  /** The optimistic checkbox state. */
  const [wanted, setWanted] = useState<boolean | null>(null);
  const keeping = stages.filter(id => settings(id).mayDiffer.includes(name));
  // Configs are rarely promoted to the first environment.
  const counted = writable.length > 1 ? writable.filter(id => id !== stages[0]) : writable;
  const isKept = keeping.length > 0 && counted.every(id => keeping.includes(id));
  const change = (may: boolean): void => {
    if (wanted !== null) return;
    setWanted(may);
    void attempt(() => set([name], may)).then(() => setWanted(null));
  };
  return (
    <>
      {writable.length > 0 ? (
        <input
          type="checkbox"
          checked={wanted ?? isKept}
          onChange={event => change(event.target.checked)}
          aria-label={t('{{key}} is environment-specific', { key: name })}
        />
      ) : (
        (keeping.length === 0 || keeping.length === stages.length) && (
          <span className="second">{isKept ? t('yes') : t('no')}</span>
        )
      )}
      {keeping.length > 0 && keeping.length < stages.length && wanted === null && (
        <span className="under">{t('only for {{names}}', { names: joinList(keeping.map(place)) })}</span>
      )}
    </>
  );
}

/** Offers to import the keys that an earlier console stored in this browser, until the user decides. */
export function KeysOfBrowser({ stages }: { stages: string[] }) {
  const { t } = useTranslation();
  const { cluster } = useSession();
  const place = useNamespaceName();
  const attempt = useBackgroundAction();
  const [writable, set] = useChoice(stages);
  const [keys, setKeys] = useState(() => keysOfBrowser(cluster));
  if (keys.length === 0) return null;
  const forget = (): void => {
    forgetKeysOfBrowser(cluster);
    setKeys([]);
  };
  return (
    <div className="note warn" role="status">
      <p>
        {t(
          'These environment-specific keys are stored only in this browser. They have no effect until they are saved on the server:',
        )}{' '}
        <code>{keys.join(', ')}</code>
        {writable.length === 0 && (
          <span className="under">
            {t('A user with write access to all configs of a namespace can save them on the namespace page.')}
          </span>
        )}
      </p>
      {writable.length > 0 && (
        <button type="button" className="button wraps" onClick={() => void attempt(() => set(keys, true).then(forget))}>
          {t('Save for {{names}}', { names: joinList(writable.map(place)) })}
        </button>
      )}
      <button type="button" className="button" onClick={forget}>
        {t('Discard keys')}
      </button>
    </div>
  );
}
