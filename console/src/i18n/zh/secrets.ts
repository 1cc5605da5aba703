// 凭据 is a secret. The key that encrypts secrets is 主密钥.

export const secrets: Record<string, string> = {
  Secrets: '凭据',
  'Secrets: {{count}}': '凭据：{{count}} 个',
  'Secret set': '设置凭据',
  'Secret deleted': '删除凭据',
  'Secret exported': '导出凭据',
  'Secret versions': '凭据版本',
  'Configs contain only a reference to a secret. Applications with read permission for the secret get its value.':
    '配置中只保存对凭据的引用。拥有凭据读权限的应用会获取到它的值。',
  'You have no permission for the secrets of this namespace': '你没有此命名空间的凭据权限',
  'An administrator can grant it under Access, with the resource type Secrets.':
    '管理员可在“访问控制”中授权，资源类型选择“凭据”。',
  'This node has no encryption key': '此节点没有主密钥',
  'To use secrets, create a key file, copy it to all nodes, and restart each node with this setting.':
    '要使用凭据功能，请创建主密钥文件，复制到所有节点，并在设置以下参数后逐个重启节点。',
  'No secrets yet': '暂无凭据',
  'Create one here, or convert a password in the config editor.': '可在此新建，或在配置编辑器中将密码转换为凭据。',
  'Version {{version}} is not released': '版本 {{version}} 未发布',
  '{{count}} configs that you cannot read': '{{count}} 个你无权读取的配置',
  'Copy reference': '复制引用',
  'New secret': '新建凭据',
  'New secret in {{place}}': '在 {{place}} 中新建凭据',
  'Secret name': '凭据名称',
  'Letters, digits and . _ - without spaces': '字母、数字和 . _ -，不含空格',
  'Secret {{name}} already exists. Choose another name.': '凭据 {{name}} 已存在，请使用其他名称。',
  Value: '值',
  'It is never shown again. Enter it without escapes: a reference with |json, |properties or |xml adds them.':
    '保存后不再显示。请输入未转义的值：带 |json、|properties 或 |xml 的引用会自动转义。',
  'The pasted value has several lines. Set it with the command “rnacos secret set”.':
    '粘贴的值有多行，请使用命令“rnacos secret set”设置。',
  'Save secret': '保存凭据',
  'Saved secret {{name}}.': '已保存凭据 {{name}}。',
  'Set value…': '设置新值…',
  'Set a new value for {{name}} in {{place}}': '为 {{place}} 中的 {{name}} 设置新值',
  'Set secret {{name}}': '设置凭据 {{name}}',
  'Applications that read these configs get the new value:': '读取以下配置的应用将获取到新值：',
  'Published the new value of {{name}}.': '已发布 {{name}} 的新值。',
  'The new secret value is not included. To propose it again, set it under Secrets.':
    '其中不包含凭据的新值。如需再次申请，请在“凭据”页面重新设置。',
  'A secret that is in use cannot be deleted. Remove the reference from these configs first:':
    '使用中的凭据无法删除。请先从以下配置中移除引用：',
  'All versions of this secret are deleted. This cannot be undone.': '将删除此凭据的所有版本，且无法撤销。',
  'Convert to secret': '转换为凭据',
  'Convert to secret…': '转换为凭据…',
  'Password to convert': '要转换的密码',
  '{{key}} in lines {{lines}}': '{{key}}（第 {{lines}} 行）',
  'The draft contains no password.': '草稿中没有密码。',
  'The reference cannot be escaped in this place, so a later value with special characters may break the config.':
    '此处的引用无法转义，以后的值如果含有特殊字符，可能会破坏配置。',
  'A reference replaces the password in your draft. Applications read the same value as before, but need a login with read permission for the config and the secret.':
    '草稿中的密码将被替换为引用。应用读到的值与之前相同，但需要登录，并拥有该配置和凭据的读权限。',
  'The history of this config still contains the password. Change the password afterwards, and set the new value under Secrets.':
    '此配置的历史版本中仍有该密码。请随后修改密码，并在“凭据”页面设置新值。',
  'Created secret {{name}}. Publish the draft to use it.': '已创建凭据 {{name}}，发布草稿后生效。',
  'Force, even though some listeners lose access to the config': '强制执行，即使部分监听者将无法读取该配置',
  'Applications get the secret references in this config as literal text, because it is older than the secrets.':
    '此配置早于其引用的凭据，因此应用获取到的是未解析的引用文本。',
  'Resolve references…': '解析引用…',
  'Resolve secret references': '解析凭据引用',
  'Configs that use secrets were not exported.': '使用凭据的配置未导出。',
  'The zip file lists them in not-exported.txt, with the command that exports them.':
    '压缩包中的 not-exported.txt 列出了这些配置及其导出命令。',
  'Secrets have no groups.': '凭据没有分组。',
  'Read access lets an application get the values. Write access allows setting values and adding references.':
    '读权限允许应用获取凭据的值；写权限允许设置值和添加引用。',
  'Only reading the value of a secret requires an explicit permission.': '只有读取凭据的值需要单独授权。',
  'Releases version {{version}} of the secret {{name}} to all configs in {{place}} that use it. Their content does not change.':
    '将凭据 {{name}} 的版本 {{version}} 发布到 {{place}} 中所有使用它的配置，配置内容不变。',
  'Withdraw this proposal, and set the secret again if needed.': '请撤回此变更申请；如有需要，请重新设置凭据。',
};
