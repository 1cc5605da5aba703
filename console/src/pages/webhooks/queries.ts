// Webhooks as the server lists them, and the names of their formats and kinds.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';

export const HOOKS = 'v3/console/rnacos/webhooks';

export type Hook = Schemas['HookStatus'];

export const useHooks = (everyMs: number, enabled = true) =>
  useQuery({ queryKey: ['webhooks'], enabled, queryFn: () => get(HOOKS), refetchInterval: everyMs });

export const isFailing = (hook: Hook): boolean => hook.isOn && !!hook.error;

export function useFormNames(): Record<string, string> {
  const { t } = useTranslation();
  return { plain: 'JSON', dingtalk: t('DingTalk'), feishu: t('Feishu'), wecom: t('WeCom'), slack: 'Slack' };
}

export function useKindNames(): Record<string, string> {
  const { t } = useTranslation();
  return {
    config: t('Configs'),
    proposal: t('Proposals'),
    administration: t('Users, permissions, namespaces and services'),
    service: t('Services that lose all instances'),
    node: t('Unreachable nodes'),
    login: t('Repeated failed logins'),
    backup: t('Failed backups'),
  };
}
