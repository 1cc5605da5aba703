/** Messages of the server about parent namespaces. */
export const linkMessages: Record<string, string> = {
  'the parent does not exist; create it first': '父命名空间不存在，请先创建',
  'a namespace cannot inherit from itself or from one of its descendants': '命名空间不能继承自身或其后代',
  'a chain of parents and children can have at most {} namespaces': '继承链最多包含 {1} 个命名空间',
  'a namespace can have at most {} descendants': '一个命名空间最多有 {1} 个后代',
  'other namespaces inherit from it; end their links first': '其他命名空间继承自它，请先解除它们的继承关系',
  'the child has an approval rule that changes in the parent would bypass; give the parent the same rule first':
    '父命名空间中的变更会绕过子命名空间的审批规则，请先为父命名空间设置相同的规则',
  'changes in a parent namespace would bypass an approval rule of its child: give the parent the same rule':
    '父命名空间中的变更会绕过子命名空间的审批规则：请为父命名空间设置相同的规则',
  'namespace {} inherits from {}, so changes in {} would bypass an approval rule of {}: {} needs the same rule, or one for all configs, with as many approvals and the same approver role':
    '命名空间 {1} 继承自 {2}，{3} 中的变更会绕过 {4} 的审批规则：{5} 需要相同的规则或覆盖所有配置的规则，且审批人数不少于它、审批角色相同',
  'namespace {} cannot be deleted, because other namespaces inherit from it: end their links first':
    '其他命名空间继承自 {1}，无法删除它：请先解除它们的继承关系',
  'the namespace public can be a parent, but cannot have one':
    '命名空间 public 可以作为父命名空间，但自身不能有父命名空间',
  'failed to set the parent of namespace {}: {}': '无法设置命名空间 {1} 的父命名空间：{2}',
  'namespace {} or one of its descendants has approval rules, so its parent can only be changed in an emergency: add --emergency, which needs the role ROLE_EMERGENCY':
    '命名空间 {1} 或其后代有审批规则，只能通过紧急变更修改其父命名空间：请加上 --emergency，这需要角色 ROLE_EMERGENCY',
  'the parent of a namespace changes immediately: it cannot be proposed or scheduled':
    '父命名空间的修改立即生效，不能提交审批或定时发布',
  'namespace {} is synced with another registry, so it cannot get a parent: finish the sync first':
    '命名空间 {1} 正在与另一个注册中心同步，不能设置父命名空间：请先结束同步',
  'every user and application that may read {} can read what it inherits from {}, without any permission there':
    '有权读取 {1} 的用户和应用都能读取它从 {2} 继承的内容，无需后者的任何权限',
  'inherited configs use secrets (count: {}): applications get them only with read permission for these configs and their secrets in {}':
    '有 {1} 个继承的配置使用了凭据：应用须在 {2} 中对这些配置及其凭据有读权限才能获取',
  '{} has a gray release in namespace {}, which cannot be copied: finish or stop it first':
    '{1} 在命名空间 {2} 中有灰度发布，无法复制：请先完成或停止灰度发布',
  '{}: the copy uses the secrets of {}, so applications get their values, and need read permission for them':
    '{1}：副本使用 {2} 的凭据，应用将得到这些凭据的值，并需要它们的读权限',
  'user {} does not exist or is locked: run `rnacos user ls` to list the users':
    '用户 {1} 不存在或已锁定：请运行 `rnacos user ls` 查看用户',
  'user {} may not read everything that {} would inherit: grant read permission for namespace {} first':
    '用户 {1} 无权读取 {2} 将继承的全部内容：请先授予命名空间 {3} 的读权限',
  'namespace {} already has configs that user {} may not read: choose another namespace ID, or grant read permission for it first':
    '命名空间 {1} 中已有用户 {2} 无权读取的配置：请换一个命名空间 ID，或先授予它的读权限',
  'role {} already has other users or permissions: delete it, or choose another namespace ID':
    '角色 {1} 已有其他用户或权限：请删除该角色，或换一个命名空间 ID',
  '{}: this overrides the config of namespace {}, so its later changes do not reach {}':
    '{1}：这会覆盖命名空间 {2} 的配置，该配置之后的变更不再作用于 {3}',
  '{}: these namespaces have an override, and do not get this change: {}':
    '{1}：以下命名空间已覆盖此配置，不会得到这次变更：{2}',
  '{}: the config is inherited from namespace {}, so applications still get it':
    '{1}：此配置继承自命名空间 {2}，应用仍会得到它',
  '{}: this ends the override, so applications get the config of namespace {}':
    '{1}：这会取消覆盖，应用将得到命名空间 {2} 的配置',
  '{}: this ends the override, so applications need read permission for the config and its secrets in namespace {}':
    '{1}：这会取消覆盖，应用须在命名空间 {2} 中对此配置及其凭据有读权限',
  '{}: these namespaces inherit the config, so the deletion affects them too: {}':
    '{1}：以下命名空间继承此配置，也会受到删除的影响：{2}',
  '{}: the content contains the value of secret {} of namespace {}; create a secret in {}, and refer to it instead':
    '{1}：内容中含有命名空间 {3} 的凭据 {2} 的值；请在 {4} 中创建凭据并改为引用它',
  'the namespace inherits this config with other content: use the policy OVERWRITE to override it':
    '此命名空间继承了内容不同的同名配置：要覆盖它，请使用策略 OVERWRITE',
  'this change also reaches these namespaces: {}': '这次变更还会作用于以下命名空间：{1}',
  'namespace {} inherits from {}, but only its own configs are included':
    '命名空间 {1} 继承自 {2}，但这里只包含它自己的配置',
};
