// Server messages about secrets. `{}` is a placeholder; `{1}` is the first value.

export const secretMessages: Record<string, string> = {
  'the request body must be a JSON object with only the strings namespaceId, name and value':
    '请求体必须是只包含字符串 namespaceId、name 和 value 的 JSON 对象',
  'invalid secret name: use 1 to {} letters, digits, `.`, `_` and `-`':
    '凭据名称无效：请使用 1 到 {1} 个字母、数字、`.`、`_` 或 `-`',
  'the value of a secret must not be empty': '凭据的值不能为空',
  'the value of a secret must not exceed {} KiB': '凭据的值不能超过 {1} KiB',
  'secret {} does not exist in namespace {}': '命名空间 {2} 中不存在凭据 {1}',
  'secret {} does not exist in namespace {}; create it under Secrets in the console, or with `rnacos secret set`':
    '命名空间 {2} 中不存在凭据 {1}，请在控制台的“凭据”页签或用 `rnacos secret set` 创建',
  'secret {} is already in use; choose another name': '凭据 {1} 已被使用，请使用其他名称',
  'cannot change secret {}: {}': '无法修改凭据 {1}：{2}',
  'a required secret or secret version does not exist': '所需的凭据或凭据版本不存在',
  'a required secret or secret version does not exist; {}': '所需的凭据或凭据版本不存在，未做任何修改',
  'the secret is used by a config, a gray version or an open proposal':
    '有配置、灰度版本或未结束的变更申请正在使用该凭据',
  'the limit of {} secrets is reached': '已达到 {1} 个凭据的上限',
  'the limit of {} versions is reached; publish or withdraw the open proposals that pin them':
    '已达到 {1} 个版本的上限，请发布或撤回使用这些版本的变更申请',
  'version {} of secret {} was stored, but its configs keep changing; set the secret again':
    '凭据 {2} 的版本 {1} 已保存，但使用它的配置一直在变更，请重新设置',
  'deleting a secret cannot be proposed or scheduled, because it changes no config':
    '删除凭据不会修改配置，因此不能提交变更申请或定时执行',
  'no config uses secret {}, so the value is set immediately, without a proposal':
    '没有配置使用凭据 {1}，因此新值立即生效，无需变更申请',
  '{} contains the reference as literal text, because it is older than the secret; choose Resolve references on its page in the console, or publish it again with `rnacos config put`':
    '{1} 早于该凭据，其中的引用仍是普通文本；请在控制台的配置页面点击“解析引用”，或用 `rnacos config put` 重新发布',
  '{} with the new value: {}': '{1} 使用新值后：{2}',
  'invalid secret reference in line {}: expected {}, without a default value; `|json`, `|properties` or `|xml` may follow the name':
    '第 {1} 行的凭据引用无效：应为 {2}，且不能带默认值；名称后可以加 `|json`、`|properties` 或 `|xml`',
  'a config can refer to at most {} secrets': '一个配置最多引用 {1} 个凭据',
  'MCP servers and agents cannot refer to secrets': 'MCP 服务和智能体不能引用凭据',
  'the content could exceed {} MiB with the values of its secrets': '插入凭据的值后，内容可能超过 {1} MiB',
  '{}: the content contains the value of secret {}; use {} instead': '{1}：内容包含凭据 {2} 的值，请改用 {3}',
  'listeners of {} would be denied access (count: {}, such as {}): give their applications a login with read permission for the config and its secrets, or force the release of this config alone':
    '{1} 的 {2} 个监听者（如 {3}）将被拒绝访问：请为这些应用配置拥有该配置及其凭据读权限的账号，或单独强制发布该配置',
  'node {} did not respond, so its listeners of {} were not checked':
    '节点 {1} 未响应，因此未检查该节点上 {2} 的监听者',
  'the config uses secrets: log in as a user with read permission for the config and for each of its secrets':
    '该配置使用了凭据：请以拥有该配置及其所有凭据读权限的用户登录',
  'changing a secret, or adding a reference to it, requires a login with write permission for the secret':
    '修改凭据或添加对它的引用需要登录，并拥有该凭据的写权限',
  'clients cannot be asked for their cached configs in a namespace with secrets':
    '在有凭据的命名空间中，不能查询客户端缓存的配置',
  'login tokens are signed with a key that backups contain, so a backup gives access to the values; give all nodes the key file, and finish the upgrade to feature level 10':
    '备份中包含登录令牌的签名密钥，持有备份即可获取凭据的值；请为所有节点配置主密钥文件，并完成到功能级别 10 的升级',
  'node {} has no key for secrets. Create one as the user that runs the server, copy it to all nodes, and restart each node with the setting:{}':
    '节点 {1} 没有主密钥。请以运行服务器的用户身份创建一个，复制到所有节点，并在设置该参数后逐个重启节点：{2}',
  'node {} did not respond, so it is unknown whether it has the key': '节点 {1} 未响应，无法确认它是否有该主密钥',
  'node {} has no key in common with the other nodes: use the same RNACOS_SECRETS_KEY_FILE on all nodes':
    '节点 {1} 与其他节点没有相同的主密钥：请在所有节点上使用相同的 RNACOS_SECRETS_KEY_FILE',
  'failed to reload RNACOS_SECRETS_KEY_FILE, so the previous keys stay in use: {}':
    '重新加载 RNACOS_SECRETS_KEY_FILE 失败，继续使用之前的主密钥：{1}',
  'the file is larger than {} bytes': '文件超过 {1} 字节',
  'line {} is not a key of {} bytes in base64; create one with `rnacos secret new-key`':
    '第 {1} 行不是 base64 编码的 {2} 字节主密钥，请用 `rnacos secret new-key` 创建',
  'the file contains no key; create one with `rnacos secret new-key`':
    '文件中没有主密钥，请用 `rnacos secret new-key` 创建',
  'the file must be outside the data directory, because a copy of the directory would reveal all secrets':
    '该文件必须位于数据目录之外，否则数据目录的副本会泄露所有凭据',
  'configs that use secrets are rejected with 503 (affected: {}); {}':
    '读取使用凭据的配置时返回 503（影响 {1} 个）；{2}',
  'this node cannot decrypt secret {}: add key {} to its RNACOS_SECRETS_KEY_FILE, or use another node':
    '此节点无法解密凭据 {1}：请将主密钥 {2} 添加到它的 RNACOS_SECRETS_KEY_FILE，或使用其他节点',
  'version {} of secret {} does not exist: set the value again under Secrets in the console, or with `rnacos secret set`':
    '凭据 {2} 的版本 {1} 不存在：请在控制台的“凭据”页签或用 `rnacos secret set` 重新设置',
  'invalid ciphertext of secret {}: {}': '凭据 {1} 的密文无效：{2}',
  'the content refers to secrets, which this server does not support': '内容引用了凭据，但该服务端不支持凭据',
  'it uses secrets, which a live migration does not sync': '它使用了凭据，在线迁移不会同步',
  'the content or the versions of its secrets differ': '内容或其凭据的版本不同',
  'the rotation scheduled as proposal {} is outdated or has failed': '变更申请 {1} 中的定时轮换已过期或失败',
  'no responding node can decrypt version {} of secret {}: add key {} to RNACOS_SECRETS_KEY_FILE, or set the secret again':
    '有响应的节点都无法解密凭据 {2} 的版本 {1}：请将主密钥 {3} 加入 RNACOS_SECRETS_KEY_FILE，或重新设置该凭据',
  'one release can change at most {} stable and gray versions': '一次发布最多更改 {1} 个正式版本和灰度版本',
  'proposal {} is scheduled to change the same config later, and will replace this change':
    '变更申请 {1} 定时在此之后更改同一配置，届时会覆盖本次更改',
  'the secret has been rotated again in the meantime': '该凭据在此期间已再次轮换',
  'Cas publish fail, server md5 may have changed. The config uses secrets: send the MD5 of the content with its references':
    '发布失败：MD5 不匹配。该配置使用了凭据，请发送包含引用的内容的 MD5',
  'the rotation is outdated, because the secret or the configs that use it have changed: set the secret again':
    '凭据或使用它的配置已更改，此轮换已过期：请重新设置凭据',
  '{}: a {} parser would change the value of secret {}; refer to it as {}, as the whole value of a key, or choose another value':
    '{1}：{2} 解析器会改变凭据 {3} 的值；请改用 {4} 引用它，并将其作为某个配置项的完整值，或换一个值',
  '{}: the value of secret {} is not valid {} in this place; refer to it as {}, as the whole value of a key, or choose another value':
    '{1}：凭据 {2} 的值在此位置不是有效的 {3}；请改用 {4} 引用它，并将其作为某个配置项的完整值，或换一个值',
  '{}: references to secrets stay literal text: {}': '{1}：凭据引用仍是普通文本：{2}',
  'a config that you may not read': '一个你无权读取的配置',
  '{} no longer refers to secret {}, so applications do not get its current value':
    '{1} 不再引用凭据 {2}，应用将得不到它的当前值',
  'this node cannot decrypt secret {}, so its value was not checked': '此节点无法解密凭据 {1}，因此未检查它的值',
  'this node cannot decrypt the secrets of some configs: add key {} to RNACOS_SECRETS_KEY_FILE':
    '此节点无法解密部分配置中的凭据：请将主密钥 {1} 添加到 RNACOS_SECRETS_KEY_FILE',
};
