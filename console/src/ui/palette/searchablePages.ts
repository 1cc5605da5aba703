// The pages and tabs that the palette finds, also by other words than their names.

import { useTranslation } from 'react-i18next';
import { aiListPath } from '../../lib/ai/entries';
import { useRights, useSession } from '../../session';
import { type PageLink, useMenu } from '../menuEntries';

export interface KnownPage extends PageLink {
  /** The entry of the menu that it belongs to. */
  within: string;
}

/** Search keywords for pages, in both languages regardless of the UI language. */
const WORDS: Record<string, string> = {
  '/': 'overview home dashboard 概览 首页',
  '/configs': 'configs configuration import export clone 配置 导入 导出',
  '/configs/stages': 'all stages compare namespaces promote diff difference environments 环境 对比 比较',
  '/configs/deleted': 'deleted configs restore trash 已删除 恢复 回收站',
  '/secrets': 'secrets credentials rotate 密钥 凭据 轮换',
  '/services': 'services instances 服务 实例',
  '/machines': 'machines hosts maintenance 机器 主机',
  '/clients': 'clients connections applications sdk 客户端 连接',
  '/clients/busiest': 'top busiest clients requests 客户端 请求',
  '/clients/limits': 'limits clients throttle rate overload 限流 客户端',
  '/proposals': 'proposals approvals approve review waiting 变更申请 审批',
  '/ai': 'ai mcp servers tools 工具',
  '/ai/agents': 'ai agents a2a 智能体',
  '/ai/prompts': 'ai prompts 提示词',
  '/ai/skills': 'ai skills 技能',
  '/activity': 'activity audit log what happened history changes events 动态 审计日志 事件时间线 操作记录',
  '/activity?emergency=true': 'emergency emergencies 紧急',
  '/activity?kind=logins': 'logins failed 登录记录',
  '/namespaces': 'namespaces approval rules syntax check colour color 命名空间 审批规则 语法检查',
  '/access': 'access users grant accounts reset password lock 用户 授权 账号 重置密码',
  '/access/roles': 'roles permissions rights 角色 权限',
  '/access/tokens': 'api tokens keys 令牌',
  '/access/effective': 'effective permissions rights 有效权限',
  '/access/refused': 'require logins without authentication applications rejected refused 拒绝 鉴权 登录',
  '/cluster': 'administration cluster nodes leader health 系统管理 集群 节点',
  '/backups': 'backups restore download 备份',
  '/webhooks': 'webhooks notifications alarms chat slack dingtalk feishu wecom 通知 告警 钉钉 飞书 企业微信',
  '/migration': 'migration import nacos 迁移 导入',
  '/migration/following': 'migration following sync 迁移 跟随 同步',
  '/settings?change=password': 'change your my own new password 修改密码',
  '/settings': 'settings language compact 设置 语言',
};

export const wordsOf = ({ to, name }: PageLink): string => `${name} ${WORDS[to] ?? ''}`;

/** `main`: those that the palette lists before anything is typed. */
export function usePages(): { main: KnownPage[]; all: KnownPage[] } {
  const { t } = useTranslation();
  const { isAdministrator, user } = useSession();
  const rights = useRights();
  const entries = useMenu().flat();
  const main = [
    ...entries.flatMap(entry =>
      (entry.tabs ?? [entry]).map(({ to, name }) => ({ to, name, within: name === entry.name ? '' : entry.name })),
    ),
    { to: '/settings', name: t('Settings'), within: '' },
  ];
  const [configs, ai] = [rights.any('r', 'config'), rights.any('r', 'ai')];
  const further: [isOffered: boolean, to: string, name: string, within: string][] = [
    [configs, '/configs/stages', t('Compare namespaces'), t('Configs')],
    [configs, '/configs/deleted', t('Deleted configs'), t('Configs')],
    [isAdministrator, '/clients/busiest', t('Top clients'), t('Clients')],
    [isAdministrator, '/clients/limits', t('Rate limits'), t('Clients')],
    [ai, aiListPath('agent'), t('Agents'), 'AI'],
    [ai, aiListPath('prompt'), t('Prompts'), 'AI'],
    [ai, aiListPath('skill'), t('Skills'), 'AI'],
    [true, '/activity?emergency=true', t('Emergencies'), t('Activity')],
    [isAdministrator, '/activity?kind=logins', t('Logins'), t('Activity')],
    [isAdministrator, '/access/roles', t('Roles'), t('Access')],
    [isAdministrator, '/access/tokens', t('API tokens'), t('Access')],
    [isAdministrator, '/access/effective', t('Effective permissions'), t('Access')],
    [isAdministrator, '/access/refused', t('Client authentication'), t('Access')],
    [isAdministrator, '/migration/following', t('Live sync'), t('Migration')],
  ];
  const own =
    user === null ? [] : [{ to: '/settings?change=password', name: t('Change your password'), within: t('Settings') }];
  return {
    main,
    all: [
      ...own,
      ...main,
      ...further.filter(([isOffered]) => isOffered).map(([, to, name, within]) => ({ to, name, within })),
    ],
  };
}
