// Server messages about live sync. `{}` is a placeholder; `{1}` is the first value.

export const syncMessages: Record<string, string> = {
  '{} belongs to a different registry than the first address in the list': '{1} 与第一个地址不属于同一个注册中心',
  'the ID of the remote cluster has changed since the last sync, so sync is paused':
    '它已不是之前复制的那个集群，因此本集群暂停',
  'the service has persistent instances in one registry and ephemeral instances in the other':
    '它在一侧是持久实例，在另一侧是临时实例',
  'the namespace was deleted in the remote registry, but kept locally': '对方已删除它，此处仍保留',
  'the namespace was deleted locally, but kept in the remote registry': '此处已删除它，对方仍保留',
  'it is unhealthy in the remote registry, but passes the health check of this cluster, so it would get traffic; change the health check of its service':
    '它在对方不健康，但能通过本集群的健康检查，因此会收到流量；请修改其服务的健康检查',
  'it is healthy in the remote registry, but fails the health check of this cluster, so it would get no traffic; let the nodes reach it, or change the health check of its service':
    '它在对方健康，但未通过本集群的健康检查，因此不会收到流量；请让节点能够访问它，或修改其服务的健康检查',
  'gray version {} of {}: {}': '{2} 的灰度版本 {1}：{3}',
  'the content or the rule differs in the remote registry; import again with --policy overwrite before you switch its clients':
    '对方的内容或规则不同；切换其客户端之前，请用 --policy overwrite 重新导入',
  'this gray release is active only in the remote registry; import again before you switch its clients':
    '此灰度发布只在对方生效；切换其客户端之前，请重新导入',
  'it was changed or stopped only in this cluster': '仅在本集群中被修改或停止',
  'failed to compare it: {}': '比较失败：{1}',
  'failed to compare them: {}': '比较失败：{1}',
  'gray versions': '灰度版本',
  'failed to read those of {} configs: {}': '{1} 个配置的灰度版本读取失败：{2}',
  'settings of {}': '{1} 的设置',
  'it was changed in the remote registry, and the sync does not copy that; import again with --policy overwrite':
    '对方已修改，而同步不会复制此类变更；请用 --policy overwrite 重新导入',
  'it was deleted in the remote registry; delete it here, or create it there again':
    '对方已删除；请在此处删除它，或在对方重新创建',
  'the remote registry no longer has the imported settings; check whether they are still needed':
    '对方已没有导入过的设置；请确认是否仍然需要',
  'other clients': '其他客户端',
  'applications that only poll instance lists or configs cannot be seen, nor can the connections of a node whose address was not given; check the access log of the remote registry':
    '无法发现只轮询实例列表或配置的应用，也无法发现未给出地址的节点上的连接；请检查远端注册中心的访问日志',
  'clients of {}': '{1} 的客户端',
  'failed to list them: {}': '查询失败：{1}',
  'config listeners': '配置的监听者',
  'r-nacos does not list them': 'r-nacos 不提供此列表',
  '{} of {} configs were not checked: {}': '{2} 个配置中有 {1} 个未检查：{3}',
  'the remote registry lists listeners too slowly': '远端注册中心查询监听者的速度太慢',
  'instance {} of {} is registered in the remote registry of the live migration; take it offline there':
    '{2} 的实例 {1} 注册在在线迁移的远端注册中心；请在那里将它下线',
  'this gray release is active only in this cluster; stop it here if its clients should get the stable version':
    '它的客户端只在此处得到它；如果应使用正式配置，请在此处停止它',
  '{} is served only by the remote registry': '{1} 只在对方提供',
  '{} is served only by the local cluster': '{1} 只在此处提供',
  'only the remote registry serves this config': '只在对方提供',
  'only this cluster serves this config': '只在此处提供',
  '{} has weight {} in the remote registry and {} in the local cluster': '{1} 的权重在对方为 {2}，在此处为 {3}',
  '{} has different metadata in the remote registry': '{1} 在对方的元数据不同',
  '{} (and {} more with differences)': '{1}；另有 {2} 个不同',
  '{}, because {}': '{1}，原因：{2}',
  'the content differs': '内容不同',
  'gray versions, config history, service settings': '灰度版本、配置的历史记录、服务的设置',
  'use `rnacos import` to copy them': '可用 rnacos import 复制',
  copying: '复制',
  'in the remote registry, {}': '对端：{1}',
  'namespace {} does not exist; did you mean {}?': '命名空间 {1} 不存在，是否应为 {2}？',
  'namespace {} does not exist; `rnacos namespace ls` lists the IDs':
    '命名空间 {1} 不存在，可用 rnacos namespace ls 查看 ID',
  '{} is the display name of a namespace, not its ID; use {}': '{1} 是命名空间的名称而不是 ID，请使用 {2}',
  'a namespace, group, Data ID, service, IP or cluster name is too long or contains a null character':
    '名称过长或包含空字符',
  'the item was changed only in the target since the last sync; use --ignore-base --policy overwrite to replace it':
    '上次同步后仅在目标端修改过；--ignore-base --policy overwrite 可覆盖它',
  'the item was deleted in the target since the last sync; use --ignore-base to recreate it':
    '上次同步后已在目标端删除；--ignore-base 可重新创建它',
  "conflict: changed on both sides; the target's version is overwritten": '冲突：两侧都已修改，目标端的版本被覆盖',
  'conflict: changed on both sides; {}': '冲突：两侧都已修改；{1}',
  'conflict: deleted in the target and changed in the source; recreated in the target':
    '冲突：目标端已删除而源端已修改，已重新创建',
  'paused, so the two registries may differ; resume it first': '已暂停，两侧可能不一致；请先恢复',
  'registry sync has been stalled for {} s': '已停滞 {1} 秒',
  'consistency check failed: {}': '检查消费者得到的内容：{1}',
  'consistency check of {} failed: {}': '检查消费者得到的 {1}：{2}',
  'the parameter since must be a log index': '参数 since 必须是日志索引',
  'the parameter resembles contains an invalid registry ID': '参数 resembles 包含无效的注册中心 ID',
  'invalid update of a sync base: {}': '同步基线的更新无效：{1}',
  'the parameter keep must be `ours` or `theirs`': '参数 keep 必须是 `ours` 或 `theirs`',
  'open the sync base first, and send at most {} items': '请先打开同步基线，且每次最多发送 {1} 项',
  'the address given with --same-as has no sync base; known addresses: [{}]':
    '--same-as 指定的地址没有同步基线；已知地址：[{1}]',
  '{} is not undecided': '{1} 不是待定项',
  'the server sent an invalid response instead of {}': '服务端返回了无效的响应（预期为 {1}）',
  'the registry accepted the instance but does not list it with the written values':
    '注册中心已接受该实例，但列表中的值与写入的不同',
  '{} cannot be written to the remote registry': '无法将 {1} 写入远端注册中心',
  'undecided: it is unknown which side changed the item; choose one with `rnacos follow resolve`':
    '待定：无法确定是哪一侧修改了此项；请用 `rnacos follow resolve` 选择一侧',
  'undecided: it is unknown which side changed the attributes; choose one with `rnacos follow resolve`':
    '待定：无法确定是哪一侧修改了属性；请用 `rnacos follow resolve` 选择一侧',
  'a write to the remote registry is not confirmed yet': '对远端注册中心的写入尚未确认',
  'only the remote registry has it': '只有远端注册中心有此项',
  'only this cluster has it': '只有本集群有此项',
  'a change has not been copied yet': '有变更尚未同步',
  'this cluster cannot decrypt its secrets; copy the key file of the primary site':
    '本集群无法解密它的凭据；请复制主站点的主密钥文件',
  'this cluster was restored, and the sync still belongs to the original cluster':
    '本集群是从备份恢复的，同步仍属于原集群',
  'cluster {} has taken over the sync': '集群 {1} 已接管同步',
  'the config rnacos.follow is missing, so the remote registry may have been restored from a backup':
    '配置 rnacos.follow 不存在，远端注册中心可能已从备份恢复',
  'the config rnacos.follow is outdated, so the remote registry was probably restored from a backup':
    '配置 rnacos.follow 已过时，远端注册中心很可能已从备份恢复',
  'the remote registry was restored, or has changed after a finish':
    '远端注册中心已从备份恢复，或在同步结束后发生了修改',
  'the sync is halted': '同步已中止',
  'the sync was not started, because its first writes need a confirmation ({} in the remote registry, {} in this cluster); review the plan, then repeat the request with confirmed=true':
    '同步未启动，因为首轮写入需要确认（远端注册中心 {1} 项，本集群 {2} 项）；请检查计划，然后带上 confirmed=true 重新请求',
  'services that Nacos lists under the empty namespace cannot be synced: {}; set the namespace `public` in their providers and consumers, restart them, and wait about two minutes until Nacos has removed the empty services':
    '无法同步 Nacos 中命名空间为空的服务：{1}；请在其提供者和消费者中将命名空间设为 `public` 并重启，然后等待约两分钟，直到 Nacos 删除这些空服务',
  'its deletion in this cluster is held': '在本集群中的删除等待确认',
  'its deletion in the remote registry is held': '在远端注册中心的删除等待确认',
  'a write to the remote registry was interrupted': '写入远端注册中心时被中断',
  'the sync base does not show which side changed it': '无法根据同步基线判断是哪一侧修改的',
  'Anyone can log in as these users, because their passwords are publicly known: change the passwords, or import without users':
    '这些用户的密码是公开的，任何人都能登录：请修改密码，或不导入用户',
  'the password is publicly known or the same as the username: change it': '密码是公开的或与用户名相同：请修改',
  'kept the existing password because the imported one is publicly known': '导入的密码是公开的，已保留现有密码',
  'These administrators are left out, because their passwords are publicly known: if this cluster has no administrator, create one with the setup link in its log':
    '这些管理员的密码是公开的，因此未导入：如果本集群还没有管理员，请通过日志中的初始化链接创建',
  'not imported because an administrator must not have a publicly known password': '未导入：管理员不能使用公开的密码',
  'not imported because it belongs to an administrator with a publicly known password':
    '未导入：它属于使用公开密码的管理员',
  'the import was stopped, because {} would be an administrator with a publicly known password: to keep applications with that login working, set RNACOS_PASSWORD_POLICY=none on the server. Or replace the password, with RNACOS_INIT_ADMIN_USERNAME and RNACOS_INIT_ADMIN_PASSWORD in a new cluster, or with `rnacos user add` or `rnacos user reset-password` in a running one; those applications then need the new password':
    '导入已停止，因为 {1} 将成为使用公开密码的管理员：要让使用该账号的应用继续工作，请在服务端设置 RNACOS_PASSWORD_POLICY=none。也可以更换密码：新集群使用 RNACOS_INIT_ADMIN_USERNAME 和 RNACOS_INIT_ADMIN_PASSWORD，运行中的集群使用 `rnacos user add` 或 `rnacos user reset-password`；之后这些应用需要使用新密码',
  '{} is not undecided in a running sync': '{1} 不是当前同步中的待定条目',
  'Nacos does not store services in its database; import them with `rnacos import nacos URL`':
    'Nacos 不在数据库中保存服务，请用 `rnacos import nacos URL` 导入',
};
