/** Server messages about a remote registry: connection errors and import results. */
export const registry: Record<string, string> = {
  'namespaces with a parent cannot be migrated, because their applications would lose what they inherit: {}. End each link first, as in `rnacos namespace parent {} --none --copy`':
    '有父命名空间的命名空间不能迁移，否则其中的应用会失去继承的内容：{1}。请先逐个解除继承关系，例如 `rnacos namespace parent {2} --none --copy`',
  'namespace {} inherits from {}, and cannot be copied without it: select {} too':
    '命名空间 {1} 继承自 {2}，不能单独复制：请同时选择 {3}',
  'the existing parent is {}': '现有的父命名空间是 {1}',
  'the existing link differs in whether services are inherited': '现有继承关系在是否继承服务上不同',
  'this node has just started, so the listed services may be incomplete': '本节点刚刚启动，列出的服务可能不完整',
  '{} is not a URL such as http://10.0.0.1:8848': '{1} 不是有效的地址，例如 http://10.0.0.1:8848',
  '{} resolves to {}, which is a blocked address': '{1} 的地址是 {2}，不允许访问',
  'no server answers at {} ({})': '{1} 没有服务器响应（{2}）',
  'connection timed out after {} s': '{1} 秒内未能连接',
  'no response within {} s': '{1} 秒内没有响应',
  'no data received for {} s': '{1} 秒内没有收到数据',
  'the host name did not resolve to any address': '该名称没有对应的地址',
  'no CA certificates found in the system trust store': '系统信任库中没有 CA 证书',
  '{}: cannot use a key without its certificate': '{1}：私钥必须与其证书一起使用',
  'gRPC connection failed: {}': 'gRPC 连接失败：{1}',
  'member {} not found; members: {}': '未找到成员 {1}；现有成员：{2}',
  'the response was interrupted: {}': '响应中断：{1}',
  'the response has more than {} bytes': '响应超过 {1} 字节',
  'the response from {} is not valid JSON: {}': '{1} 的响应不是 JSON：{2}',
  'the server answered {}': '服务器响应了 {1}',
  'the server does not support this operation (HTTP {})': '该服务器不支持此操作：它响应了 {1}',
  'the server does not support this operation: it has no endpoint {}': '该服务器不支持此操作：没有接口 {1}',
  'the server does not support this operation: it requires an rnacos server': '该服务器不支持此操作：只有 rnacos 支持',
  'it returned HTTP {}': '它响应了 {1}',
  'the receiver returned {}': '它响应了 {1}',
  'the operation was canceled': '已停止',
  'failed to publish the config: {}': '未发布：{1}',
  'the config list from the server exceeds the size limit': '配置列表过长',
  'the server answered {} with a web page: check the address': '服务器返回了 {1} 和一个网页，请检查地址',
  'the service has ephemeral instances in this cluster, so it cannot get a persistent instance':
    '该服务在本集群中有临时实例，因此不能添加持久化实例',
  'failed to log in as {}: {}': '{1} 登录失败：{2}',
  'rnacos cluster {} is already syncing with that registry; use --take-over to sync from this cluster instead':
    'rnacos 集群 {1} 已在同步该注册中心',
  'this cluster is already syncing with another registry; finish that sync first':
    '本集群正在同步另一个注册中心，请先完成',
  'this cluster is not syncing with another registry': '本集群没有同步其他注册中心',
  'the registry sync cannot end until its mirrored instances and sync state are removed': '同步尚未完全结束',
  'invalid value {} for the parameter `from`: expected `nacos` or `r-nacos`':
    'from 应为 `nacos` 或 `r-nacos`，而不是 {1}',
  'the URL is longer than {} bytes': '地址超过 {1} 字节',
  'an import is already running: wait for it to finish, or cancel it': '已有导入正在进行：请等待其结束，或将其停止',
  'the source has more than {} items: use `rnacos import`': '来源的内容超过 {1} 项：请使用 `rnacos import`',
  'failed to download a backup from r-nacos: {}': '无法从 r-nacos 下载备份：{1}',
  'the r-nacos backup exceeds {} bytes': '其备份超过 {1} 字节',
  'failed to store the backup downloaded from the source registry: {}': '无法保存其备份：{1}',
  'failed to save the r-nacos backup: {}': '无法保存其备份：{1}',
  'the disk is almost full': '磁盘空间不足',
  'not an r-nacos export file': '这不是 r-nacos 的导出文件',
  'the r-nacos export file is corrupted: {}': '导出文件已损坏：{1}',
  'corrupted record in table {}: {}': '表 {1} 的一条记录已损坏：{2}',
  'namespace {}': '命名空间 {1}',
  'config {}': '配置 {1}',
  'gray version {} of {}': '{2} 的灰度版本 {1}',
  'user {}': '用户 {1}',
  'role {} of {}': '{2} 的角色 {1}',
  'permission {} {} {}': '角色 {1} 对 {2} 的权限 {3}',
  'permissions of {}': '{1} 的权限',
  'service {}': '服务 {1}',
  'instance {}:{} of {}': '{3} 的实例 {1}:{2}',
  'table {}': '表 {1}',
  'MCP servers and tools ({})': '{1} 个 MCP 服务和工具',
  'oldest versions of {} ({})': '{1} 最早的 {2} 个版本',
  users: '用户',
  roles: '角色',
  permissions: '权限',
  'disabled instances': '已下线的实例',
  'config descriptions': '配置的描述',
  'config history': '配置的历史版本',
  'the history cannot be imported through the API': '没有接口可以导入',
  'not available through the Nacos API; run `rnacos import mysql` if you have not done so yet':
    'Nacos 接口无法列出这些内容；如果尚未导入，请运行 `rnacos import mysql`',
  'the r-nacos API does not provide this data; import a file exported from the r-nacos console':
    '其接口不提供：请使用 r-nacos 导出文件',
  'the r-nacos API does not list these instances; import a file exported from the r-nacos console':
    '其接口不提供列表：请使用 r-nacos 导出文件',
  'the source does not provide the password hash': '来源不提供密码的哈希',
  'the namespace has no data in the source': '来源中没有任何内容',
  "the config's history is too large": '其历史过大',
  'invalid port or weight': '无法读取其端口或权重',
  'invalid port': '其端口无效',
  'ephemeral instances are not imported; their applications register them again': '它是临时实例：由应用自行注册',
  'the user is disabled': '该用户已禁用',
  'external account: the password is managed by another system': '密码由其他系统保存',
  'the password hash is missing': '没有密码的哈希',
  'the password hash must be a bcrypt hash with a cost of at most {}': '密码的哈希不是 cost 不超过 {1} 的 bcrypt 哈希',
  'unknown role': '角色未知',
  'the file does not specify which namespaces the user can access; assign a role to the user':
    '文件没有说明该用户可用的命名空间：请为其分配角色',
  'the user has no access to any namespace': '该用户没有可用的命名空间',
  'importing MCP data from r-nacos is not supported': 'rnacos 不支持',
  'this table is not supported by this version of rnacos': '此版本无法识别',
  'tag gray versions, and beta versions without a stable version': '按标签的灰度版本，以及没有正式配置的 Beta 版本',
  'gray versions in {} without a stable version ({})': '{1} 中没有正式配置的灰度版本（{2}）',
  'config attributes `use`, `effect` and `schema`': '配置的 use、effect 和 schema',
  'namespaces that are in use but were never created': '未经创建的命名空间',
  "the source's API cannot export the history in bulk (only one version per request)": '其接口只能逐条读取',
  "these gray versions are not listed by the source's API": '其接口不提供列表',
  "these attributes are not available through the source's API": '其接口不提供',
  'the server has more than {} namespaces': '其命名空间超过 {1} 个',
  'the server has more than {} clients': '其客户端超过 {1} 个',
  'instance {}:{} of {} in {}': '{3} 在集群 {4} 中的实例 {1}:{2}',
  'an instance address can belong to only one cluster': '一个地址只能属于一个集群',
  'exists only in this cluster; if it should not, run `{}`': '仅存在于本集群；如果不应存在，请运行 `{1}`',
  'is missing in the source, which may be another registry or an older copy; only if it was deleted on purpose, run `{}`':
    '来源中不存在，但来源可能是另一个注册中心或较旧的副本；仅在确认是有意删除时，才运行 `{1}`',
  'the prompt or skill was changed in this cluster since it was copied; repeat any change of the source here, or use --ignore-base --policy overwrite to replace it':
    '该提示词或技能在复制后已在本集群中修改；请在此重做来源的修改，或使用 --ignore-base --policy overwrite 将其替换',
  'namespace {} will no longer be synced, so its applications lose the providers and changes of the other side; to keep it, add it to the list of namespaces':
    '命名空间 {1} 将不再同步，其中的应用将失去另一侧的提供者和变更；如需保留，请将其加入命名空间列表',
  'was copied from the source, which no longer has it; remove it with `{}`':
    '复制自来源，而来源中已不存在；请用 `{1}` 将其删除',
  'was deleted in the source, but changed in this cluster; to remove it, run `{}`':
    '已在来源中删除，但在本集群中有修改；如需删除，请运行 `{1}`',
  'was not found in the source, which could not be read completely': '来源中未找到，且来源未能完整读取',
  'the write was not confirmed, so the item may or may not have been copied': '写入未得到确认，因此不确定是否已复制',
  'not copied, because the import was interrupted': '导入被中断，未复制',
  'exists only in the remote registry; `rnacos import nacos` copies it':
    '仅存在于远端注册中心；`rnacos import nacos` 可以复制它',
  'may have another password in the remote registry; `rnacos import nacos --policy overwrite` copies it':
    '在远端注册中心的密码可能不同；`rnacos import nacos --policy overwrite` 可以复制该密码',
  'beta versions': 'Beta 版本',
  'a Nacos 2.5 cluster on Derby cannot list them; if it has any, publish them again in the target':
    '使用 Derby 的 Nacos 2.5 集群无法列出它们；如果有，请在目标端重新发布',
  'not compared: {}': '未比较：{1}',
  'Nacos returns this gray version only in decrypted form': 'Nacos 只提供解密后的内容',
  'Nacos returns this config only in decrypted form ({})': 'Nacos 只提供解密后的内容（{1}）',
  'SDKs on this host receive the beta version of the config': '此机器上的 SDK 得到的是其 Beta 版本',
  "the server's gRPC port cannot be reached through a proxy": '无法通过代理访问其 gRPC 端口',
  'the config is encrypted by a client, and this Nacos version accepts the key only over gRPC ({})':
    '它由客户端加密，而此版本的 Nacos 只通过 gRPC 接收密钥（{1}）',
  'wrong user name or password': '用户名或密码错误',
  'the server rejected the request without giving a reason': '服务器拒绝了请求，未说明原因',
  'the request exceeds the Nacos form size limit of 2 MiB; increase server.tomcat.max-http-form-post-size in Nacos':
    '内容过大，Nacos 只读取不超过 2 MiB 的表单：请在那里调大 server.tomcat.max-http-form-post-size',
  'the Nacos database cannot store one of the characters, such as an emoji; convert its tables to utf8mb4':
    'Nacos 的数据库无法保存其中的某个字符（如表情符号）：请将其表转换为 utf8mb4',
  'the value is too long for column {} in the Nacos database': 'Nacos 数据库的列 {1} 长度不足',
  'the beta release is stopped to match the source registry': '其 Beta 版本已停止，与来源一致',
  'the beta release was stopped in the source registry but is still active locally':
    '其 Beta 版本已在来源中停止，但在此处仍在运行',
  'without its selector: {}': '不含其选择器：{1}',
  'skipped the settings of cluster {}: {}': '不含集群 {1} 的设置：{2}',
  'Client authentication is enabled in the source but not in this cluster: set RNACOS_ENABLE_OPEN_API_AUTH=true on all nodes, or anyone can read and modify configs':
    '应用在那里必须登录，在此处则不需要：请在所有节点上设置 RNACOS_ENABLE_OPEN_API_AUTH=true，否则任何人都能读取和修改配置',
  'Health checks of persistent instances are disabled in this cluster: set RNACOS_NAMING_HEALTH_CHECKS=all on all nodes, or failed instances of these services remain marked as healthy':
    '此处未开启持久实例的健康检查：请在所有节点上设置 RNACOS_NAMING_HEALTH_CHECKS=all，否则这些服务中已宕机的实例仍显示为健康',
  'HTTP health checks are disabled in this cluster: set RNACOS_NAMING_HEALTH_CHECKS=all on all nodes for these services':
    '此处未开启 HTTP 健康检查：请为这些服务在所有节点上设置 RNACOS_NAMING_HEALTH_CHECKS=all',
  'rnacos does not run health checks of type MYSQL: use TCP for these services':
    '此处不执行 MYSQL 类型的健康检查：请为这些服务改用 TCP',
  'rnacos stores selectors but does not apply them: consumers receive all instances of these services':
    '选择器会被保存，但在此处不生效：消费者会得到这些服务的全部实例',
  'These services have both ephemeral and persistent instances, but rnacos allows only one type per service: their applications cannot register until the persistent instances are removed':
    '这些服务同时有临时实例和持久实例，而此处一个服务只能有一种：删除持久实例之前，其应用无法注册',
  'These configs remain encrypted, and rnacos never decrypts them: only applications whose SDK has the encryption plugin can read them':
    '这些配置保持加密，本服务器从不解密：只有 SDK 带加密插件的应用才能读取',
  'These encrypted configs are skipped because the source does not provide the ciphertext and its key: use `rnacos import mysql`, or store them in plain text with --decrypt':
    '这些加密的配置未导入，因为来源不提供密文及其密钥：请使用 `rnacos import mysql`，或用 --decrypt 以明文保存',
  'These configs are encrypted in the source but are stored in plain text in this cluster':
    '这些配置在那里是加密的，在此处以明文保存',
  'Applications use these namespaces, but they were never created in the source: their data is copied like that of any other namespace':
    '应用在使用这些命名空间，但没有人在那里创建过它们：其中的数据会像其他命名空间一样复制',
  'This cluster rejects these names, which Nacos accepts before version 2.3: set RNACOS_PARAM_CHECK=false on all nodes and import again, or rename them in the applications':
    '本集群不接受这些名称，而 2.3 之前的 Nacos 接受：请在所有节点上设置 RNACOS_PARAM_CHECK=false 后重新导入，或在应用中改名',
  'rnacos always rejects the name, cluster, address or port of these items: change them in the applications before you switch those':
    'rnacos 始终不接受这些数据项的名称、集群、地址或端口：请在切换应用之前，先在应用中修改',
  'These ephemeral instances are offline or have the weight 0, which only a live migration copies: without one, they get traffic after the switch, until you take them offline again':
    '这些临时实例已下线或权重为 0，只有平滑迁移会复制这一状态：否则切换之后它们会收到流量，直到你再次将其下线',
  'Applications use these services without a namespace, which hides them from an import and a sync: set the namespace `public` in these applications first':
    '应用使用这些服务时未指定命名空间，导入和同步都看不到它们：请先在这些应用中将命名空间设为 `public`',
  'The MD5s that the source stores for these configs do not match the content that was read, as after an edit with SQL: check their content':
    '来源为这些配置保存的 MD5 与读到的内容不符，例如通过 SQL 修改过内容：请检查其内容',
  'The source did not report all namespaces that are in use but were never created: import them with --namespace':
    '来源没有提供全部未经创建而被使用的命名空间：请用 --namespace 导入它们',
  'Config history, tag gray versions and beta versions without a stable version exist only in the Nacos database: if it is MySQL or MariaDB, import them with `rnacos import mysql`, unless you have already done so':
    '历史、按标签的灰度版本以及没有正式配置的 Beta 版本只存在于 Nacos 的数据库中：如果它是 MySQL 或 MariaDB，且尚未导入，请运行 `rnacos import mysql`',
  'Config history, tag gray versions and beta versions without a stable version cannot be imported because Nacos does not use MySQL: publish these gray versions again in this cluster':
    '历史、按标签的灰度版本以及没有正式配置的 Beta 版本无法导入，因为 Nacos 没有使用 MySQL：请在此处重新发布这些灰度版本',
  'the existing namespace is named {}': '此处名称为 {1}',
  'its description differs': '描述不同',
  'the namespace was created with its ID as its name: {}': '以 ID 作为名称：{1}',
  'the local copy differs: {}': '此处不同的部分：{1}',
  'the existing instance has a different weight, state or metadata': '此处的权重、状态或元数据不同',
  'skipped the oldest history versions ({}): the history is too large': '不含最早的 {1} 个版本，它们过大',
  'kept the existing password because you are logged in as this user': '你自己的密码保持不变',
  'the local user has a different password; --policy overwrite replaces it': '此处的用户密码不同；选择覆盖会替换该密码',
  'the password of the source replaces the local one': '来源的密码会替换此处的密码',
  '{}; check whether it was changed in the remote registry': '{1}；请检查它在远端注册中心是否有改动',
  'the sync is finishing, so it cannot be paused or resumed; if it does not end, run `rnacos follow finish --force`':
    '同步正在结束，不能暂停或恢复；如果一直未结束，请运行 `rnacos follow finish --force`',
  'the password is managed by LDAP: Nacos stores the same placeholder password for all LDAP users':
    '密码由 LDAP 保存：Nacos 为这些用户保存了相同的密码',
};
