// After publishing: which clients have the text, and the way back.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type ConfigName, get } from '../../api';
import { intoSight } from '../../lib/sight';
import { useNamespaceName } from '../../ui/namespace';
import { Cells } from '../../ui/parts';
import { configPath } from '../configs';
import type { WhichVariant } from './publish';
import type { Readers } from './readers';
import { useVariantName } from './variants';

/** Those of the clients that get the published text. When there are too many to be listed, all are counted. */
function gettingIt(found: Readers | undefined, variant: WhichVariant | undefined): Pick<Readers, 'listening' | 'current' | 'clients'> {
  if (!found) return { listening: 0, current: 0, clients: [] };
  if (!variant || found.clients.length < found.listening) return found;
  const clients = found.clients.filter(one => one.variant === variant.grayName);
  return { listening: clients.length, current: clients.filter(one => one.isCurrent).length, clients };
}

/** `variant`: only the text of its clients was published. */
export function Arrived({ name, variant, onUndo }: { name: ConfigName; variant?: WhichVariant; onUndo?: () => Promise<void> }) {
  const { t } = useTranslation();
  const who = useVariantName();
  const place = useNamespaceName()(name.namespaceId);
  const [state, setState] = useState({ busy: false, error: '' });
  const query = useQuery({
    queryKey: ['readers', name],
    queryFn: () => get<Readers>('v3/console/rnacos/configs/listeners', { ...name }),
    refetchInterval: ({ state }) => (state.data && state.data.current === state.data.listening ? false : 1_000),
  });
  const { listening, current, clients } = gettingIt(query.data, variant);
  const counted = t('{{current}} of {{all}} clients have it.', { current, all: listening });
  const late = clients.filter(one => !one.isCurrent).map(one => one.ip);
  const undo = (): void => {
    setState({ busy: true, error: '' });
    onUndo!().catch((error: unknown) => setState({ busy: false, error: error instanceof Error ? error.message : String(error) }));
  };
  return (
    <div className="note good" role="status" ref={intoSight}>
      <p>
        <strong>{variant ? t('Published to {{place}}, only for {{who}}.', { place, who: who(variant) }) : t('Published to {{place}}.', { place })}</strong>{' '}
        {listening > 0 && (
          <>
            <Cells fine={current} out={listening - current} label={counted} /> {counted}{' '}
            {late.length > 0 && t('Still with an older text: {{addresses}}', { addresses: late.slice(0, 3).join(', ') + (late.length > 3 ? ' …' : '') })}
          </>
        )}
        {variant && query.data && listening === 0 && t('No connected client gets this variant.')}
        {state.error && <span className="bad">{state.error}</span>}
      </p>
      {listening > 0 && (
        <Link to={`${configPath(name)}/readers`} className="button">
          {t('Who has it')}
        </Link>
      )}
      {onUndo && (
        <button type="button" className="button" disabled={state.busy} onClick={undo}>
          {t('Undo')}
        </button>
      )}
    </div>
  );
}
