// Resource counts of a namespace, by kind.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { AI_KINDS, type AiKind, aiListPath } from '../../lib/ai/entries';
import { secretsPath } from '../../lib/navigation/paths';
import { useRights } from '../../session';
import { Loaded } from '../../ui/queryStates';

type CountedKind = Extract<Schemas['StoredKind'], AiKind | 'config' | 'variant' | 'secret' | 'proposal'>;

export async function resourceCountsOf(namespaceId: string): Promise<Record<CountedKind, number>> {
  const counts = await get('v3/console/rnacos/namespaces/holdings', { namespaceId });
  return { config: 0, variant: 0, secret: 0, proposal: 0, mcpServer: 0, agent: 0, prompt: 0, skill: 0, ...counts };
}

export function ResourceCounts({ namespaceId }: { namespaceId: string }) {
  const { t } = useTranslation();
  const rights = useRights();
  const [seesConfigs, seesServices, seesAi] = (['config', 'naming', 'ai'] as const).map(kind =>
    rights.any('r', kind, namespaceId),
  );
  const query = useQuery({
    queryKey: ['holdings', namespaceId, seesServices],
    queryFn: async () => {
      // The holdings have only the services that are stored, not those that exist while an instance is registered.
      const [held, services] = await Promise.all([
        resourceCountsOf(namespaceId),
        seesServices ? get('v3/console/rnacos/services', { namespaceId, pageNo: 1, pageSize: 1 }) : null,
      ]);
      return { ...held, service: services?.totalCount ?? 0 };
    },
  });
  const search = new URLSearchParams({ namespaceId });
  const names = { mcpServer: t('MCP servers'), agent: t('Agents'), prompt: t('Prompts'), skill: t('Skills') };
  return (
    <Loaded query={query}>
      {held => (
        <ul className="holdings">
          {[
            { isShown: seesConfigs, count: held.config, name: t('Configs'), to: `/configs?${search}` },
            {
              isShown: seesConfigs && held.variant > 0,
              count: held.variant,
              name: t('Gray versions'),
              to: `/configs?${search}`,
            },
            {
              isShown: rights.listsSecrets(namespaceId) && held.secret > 0,
              count: held.secret,
              name: t('Secrets'),
              to: secretsPath(namespaceId),
            },
            { isShown: seesServices, count: held.service, name: t('Services'), to: `/services?${search}` },
            ...AI_KINDS.map(kind => ({
              isShown: seesAi && held[kind] > 0,
              count: held[kind],
              name: names[kind],
              to: aiListPath(kind, namespaceId),
            })),
            {
              isShown: (seesConfigs || seesAi) && held.proposal > 0,
              count: held.proposal,
              name: t('Open proposals'),
              to: '/proposals',
            },
          ].map(
            ({ isShown, count, name, to }) =>
              isShown && (
                <li key={name}>
                  <Link to={to}>
                    {name} <b>{count}</b>
                  </Link>
                </li>
              ),
          )}
        </ul>
      )}
    </Loaded>
  );
}
