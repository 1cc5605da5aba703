import { registry } from './serverRemoteRegistry';
import { aiMessages } from './serverAi';
import { copyMessages } from './serverCopies';
import { linkMessages } from './serverLinks';
import { syncMessages } from './serverLiveSync';
import { secretMessages } from './serverSecrets';

/**
 * Messages of the server. `{}` stands for a value; `{1}` is the first one. Values can be messages themselves.
 * `server.test.ts` finds messages that are missing here in the sources of the server.
 */
export const server: Record<string, string> = {
  ...registry,
  ...aiMessages,
  ...copyMessages,
  ...linkMessages,
  ...syncMessages,
  ...secretMessages,
  "unknown resource kind '{}'": '未知的资源类型 {1}',
  'no identity provider is configured': '未配置身份提供方',
  '{} {} not found': '{1} {2} 不存在',
  'the duration of a client limit must be at least 1 second': '限流规则至少持续一秒',
  'a client limit requires a maximum number of requests, writes or connections': '限流规则需要请求数、写入数或连接数',
  'a client limit requires an address or a user': '限流规则需要地址或用户',
  'per-user connection limits are not supported: use a per-address limit': '连接不属于某个用户：请只按地址限制连接数',
  'the address of a client limit must be an IP address or a CIDR range such as 10.0.7.0/24':
    '限流规则的地址应为 IP 地址或网段，例如 10.0.7.0/24',
  'the client limit has no effect yet: no user or API token has this name':
    '限流规则暂不生效：没有该名称的用户或 API 令牌',
  'the client limit has no effect: administrators are exempt from limits': '限流规则不生效：管理员不受限流规则约束',
  'the client limit has an invalid username': '限流规则的用户名无效',
  'the maximum of {} client limits is reached: remove one first': '已有 {1} 条限流规则：请先移除一条',
  'limit {} not found': '限流规则 {1} 不存在',
  'this address has more connections than client limit rule {} allows: close some connections':
    '此地址的连接数超过了限流规则 {1} 的上限：请关闭一些连接',
  'this client exceeds rate limit rule {}: the request was not processed, try again later':
    '此客户端超出了限流规则 {1}：未执行任何操作，请稍后重试',
  '{} must be an integer from 0 to {}': '{1} 必须是 0 到 {2} 之间的整数',
  'this client is sending more requests than this node can handle: the request was not processed, try again later':
    '此客户端的请求超出了节点的处理能力：未执行任何操作，请稍后重试',
  'too many concurrent searches, exports and downloads: try again later': '同时进行的搜索、导出和下载过多：请稍后重试',
  'others must approve this change first: propose it in the console, or add --propose to the command; --emergency needs the role ROLE_EMERGENCY':
    '此变更须先经他人审批：请在控制台提交审批',
  'the role ROLE_EMERGENCY is missing: only a logged-in user with this role can publish in an emergency, so others must approve this change first':
    '缺少 ROLE_EMERGENCY 角色：只有拥有该角色的已登录用户才能紧急发布，因此此变更须先经他人审批',
  'you do not have the approver role that the approval rule requires: a user with that role must approve it':
    '你没有审批规则要求的审批角色：须由拥有该角色的用户批准',
  'too few users can approve this proposal: assign the approver role to more users with write permission. Accounts created after the proposal cannot approve it, so propose it again after adding a user':
    '能批准该变更申请的用户不足：请为更多有写权限的用户分配审批角色。晚于变更申请创建的账号不能批准，新增账号后请重新提交',
  'too few users can approve changes to {}/{}: a proposal of an approver or an API token requires {} users with the role {} and write permission, and the cluster has {}. Assign the role to more users':
    '能批准 {1}/{2} 变更的用户不足：{5} 人拥有角色 {4} 和写权限，而审批人或 API 令牌提交的申请需要 {3} 人。请为更多用户分配该角色',
  'your proposal {} already has these changes, so no new proposal was opened':
    '你的变更申请 {1} 已包含这些变更，因此没有创建新的申请',
  'an approval rule covers {}': '{1} 受审批规则约束',
  'undo requires exactly one of the fields `releases` and `reason`': '撤销需要指定 releases 或 reason 之一',
  'unknown field {} in a config change': '变更中没有字段 {1}',
  'this endpoint publishes immediately: use /v3/console/rnacos/releases for dry runs, proposals and scheduled releases':
    '该接口会立即发布：试运行、变更申请和定时发布请使用 /v3/console/rnacos/releases',
  'partOf must be the ID of one of your recent releases': 'partOf 必须是你最近一次发布的 ID',
  'an import cannot be submitted as a proposal: import into another namespace, then open a proposal to promote its configs':
    '导入不能提交审批：请先导入到另一个命名空间，再提交审批同步到目标',
  'publishing a proposal in an emergency requires feature level 10: finish the upgrade of all nodes first':
    '紧急发布变更申请需要功能级别 10：请先完成所有节点的升级',
  'an emergency change is published immediately: it cannot be proposed or scheduled':
    '紧急变更会立即发布：不能作为变更申请，也不能定时',
  "failed to parse the server's response: {}": '无法读取服务器的响应：{}',
  "invalid kind '{}': expected mcpServer, agent, prompt or skill": '类型 {1} 须为 mcpServer、agent、prompt 或 skill',
  "invalid colour '{}': expected red, orange, green, blue or purple":
    '颜色 {1} 须为 red、orange、green、blue 或 purple',
  '{} must be a JSON array: {}': '{1} 不是 JSON 列表：{2}',
  "'{}' is a list: add each environment-specific key separately": '“{1}”是一个列表：请逐个添加环境专属配置项',
  "'{}' matches no config key in namespace {}": '“{1}”与命名空间 {2} 中的任何配置项都不匹配',
  "'{}' matches no config key in namespace {}; a mark is a full path, such as {}":
    '“{1}”与命名空间 {2} 中的任何配置项都不匹配；标记须为完整路径，例如 {3}',
  "'{}' is not a config key: remove the spaces around it, and the separator at its end":
    '“{1}”不是配置项的键：请删除其前后的空格和末尾的分隔符',
  'an environment-specific config key must be 1 to {} bytes long': '键的长度须为 1 到 {1} 字节',
  'at most {} config keys per namespace can be marked as environment-specific': '每个命名空间最多允许 {1} 个键不同',
  'too few administrators can approve this proposal. Assign the role ROLE_ADMIN to another user, then propose it again. An administrator with the role ROLE_EMERGENCY can relax the rule in an emergency':
    '能审批该申请的管理员不足。请为另一位用户分配 ROLE_ADMIN 角色，然后重新申请。紧急情况下，拥有 ROLE_EMERGENCY 角色的管理员可直接放宽规则',
  'proposal not found': '没有该变更申请',
  'the proposal is already closed': '该变更申请已结束',
  'the proposal has changed since you loaded it: review it again': '该变更申请已被修改：请重新查看',
  'only a logged-in user can approve a proposal': '只有已登录的用户才能批准变更申请',
  'you cannot approve a proposal that you created or edited: another user must approve it':
    '你参与了该变更申请的编写：须由他人批准',
  'your account or password is newer than the proposal: ask another approver, or submit it again':
    '你的账号创建或密码修改晚于该变更申请：请由他人审批，或重新提交申请',
  'you have reached the limit of {} open proposals: publish or withdraw some; `rnacos config proposals` lists them':
    '你已有 {1} 个未结束的变更申请：请先发布或撤回一些',
  'the limit of {} open proposals has been reached: publish, reject or withdraw some; `rnacos config proposals` lists them':
    '已有 {1} 个未结束的变更申请：请先发布、驳回或撤回一些',
  'it was closed: it is outdated, and nobody has changed it for 30 days':
    '已自动关闭：该变更申请已失效，且 30 天内无人修改',
  'the proposal is outdated and cannot be published: create a new proposal': '该变更申请已失效，无法发布：请重新提交',
  'too few users can approve this proposal: grant more users permission to publish it. Accounts created after the proposal cannot approve it, so create a new proposal after adding a user. In an emergency, a user with the role ROLE_EMERGENCY can make the change':
    '能批准该变更申请的用户不足：请授予他人发布权限。晚于变更申请创建的账号不能批准，新增账号后请重新提交。紧急情况下，拥有 ROLE_EMERGENCY 角色的用户可直接变更',
  'the permissions of an approver or the scheduling user expire before the scheduled time. API tokens expire; SSO and LDAP roles last 30 days after login. Log in again to renew the roles, or schedule an earlier time':
    '届时设定时间或批准的人将不再有权限：API 令牌会过期，企业账号的角色在登录后 30 天内有效。请在该时间前重新登录，或改为更早的时间',
  'a release requires exactly one of the fields `changes`, `gray` and `undo`':
    '一次发布必须且只能包含 `changes`、`gray` 和 `undo` 中的一个字段',
  'the field {} is missing, or not valid for this gray step': '缺少字段 {1}，或该字段不适用于此灰度操作',
  '{} already has a gray release named {}': '{1} 已有名为 {2} 的灰度发布',
  '{} has no stable version; publish one first': '{1} 没有正式版本，请先发布正式版本',
  '{} has no gray release; start one with `rnacos config put --percent`': '{1} 没有进行中的灰度发布',
  '{} has no gray release named {}, but only: {}': '{1} 没有名为 {2} 的灰度发布，只有：{3}',
  '{}: the stable version has changed since this gray release was proposed; withdraw the proposal, and start from the current version':
    '{1}：提交此灰度申请后正式版本已被修改，请撤回申请，再基于当前版本重新开始',
  'a gray release by percent is running; end it, or update it with --gray {}':
    '已有按百分比的灰度发布 {1}，请先结束它，或直接更新它',
  'the name {} belongs to a gray release of type {}; choose another name with --gray':
    '名称 {1} 属于 {2} 类型的灰度发布，请使用其他名称',
  '{}: the history entry {} is not an earlier gray version': '{1}：历史记录 {2} 不是之前的灰度版本',
  '{}: the stable version has changed since that gray version, and restoring it would revert that change; edit the current version instead':
    '{1}：该灰度版本之后正式版本已被修改，恢复它会撤销这项修改，请改为编辑当前版本',
  'this connection has reached its instance limit': '此连接的实例数已达上限',
  'this node has reached its instance limit: remove instances or metadata, or add memory (RNACOS_MEMORY)':
    '此节点的实例已达上限：请删除实例或元数据，或增加内存（RNACOS_MEMORY）',
  'a batch can contain at most {} instances, got {}': '一个批次最多包含 {1} 个实例，实际为 {2} 个',
  'proposal {} is scheduled to change the same config first, so this gray step will be outdated and fail':
    '变更申请 {1} 会在更早的时间修改同一配置，因此本灰度操作将会过期并失败',
  'proposal {} is a gray step that is scheduled after this change, so it will be outdated and fail':
    '变更申请 {1} 是安排在本次修改之后的灰度操作，因此它将会过期并失败',
  '{}% would reach {} of {} clients, because they share addresses; select them by label with --label, or pass --allow-shared-addresses':
    '由于客户端共用地址，{1}% 将覆盖 {3} 个客户端中的 {2} 个，请改为按标签灰度',
  '{}: the clients of the gray release {} ({}) do not get this change; merge it into the gray version, or run `rnacos config gray stop`':
    '{1}：灰度发布 {2}（{3}）的客户端不会收到此修改，请将其合并到灰度版本，或停止灰度',
  '{}: the gray release {} ({}) resumes, so its clients get the gray version; to end it, run `rnacos config gray stop`':
    '{1}：灰度发布 {2}（{3}）将恢复，其客户端会收到灰度版本；如需结束，请停止灰度',
  '{}: the gray version {} may be missing changes of the stable version, which its clients then do not get':
    '{1}：灰度版本 {2} 可能缺少正式版本的修改，其客户端不会收到这些修改',
  '{}: the stable version has changed since the gray release {} began, and this step would revert that change{}':
    '{1}：灰度发布 {2} 开始后正式版本已被修改，此操作会撤销这项修改，请先合并两个版本',
  '{}: the base is not the current stable version; somebody has changed it meanwhile; nothing was changed':
    '{1}：正式版本已被他人修改，未做任何更改',
  'MD5 mismatch for {}: found {}; somebody has changed it meanwhile': '{1} 已被他人修改，当前 MD5 为 {2}',
  'the base of this gray version is unknown: merge it with the stable version before you promote it':
    '该灰度版本的基准未知：全量发布前请先与正式版本合并',
  'proposal {} (scheduled for {} UTC)': '变更申请 {1}（定于 {2} UTC）',
  'proposal {}': '变更申请 {1}',
  'changedAtMs must be a time in milliseconds': 'changedAtMs 必须是以毫秒为单位的时间',
  '{} is outdated after this change, which cancels its schedule; to keep it, propose it again':
    '此变更会使 {1} 过期，并取消其定时发布；如需保留，请重新提交',
  '{} made the proposal outdated, so its schedule was cancelled: propose it again':
    '{1}使该申请过期，其定时发布已取消：请重新提交',
  'another change': '另一项变更',
  'a change by {}': '{1} 的变更',
  'failed to check whether this change outdates a scheduled proposal: {}; see `rnacos config proposals`':
    '无法检查此变更是否使定时发布的申请过期：{1}；请查看 `rnacos config proposals`',
  'proposal {} is scheduled for the same gray release, and an undo behind a gray step cannot lower the percentage: withdraw that proposal first':
    '变更申请 {1} 已为同一灰度发布设置定时，排在灰度步骤之后的撤销无法降低比例：请先撤回该申请',
  'proposal {} is scheduled to change the same config first: this proposal replaces that content, so include its changes to keep them. This proposal may fail if that one is not published':
    '变更申请 {1} 会在更早的时间修改同一配置：本变更申请会替换其内容，如需保留它的修改，请一并包含。若它失败，本变更申请也可能失败',
  'proposals require a login: send this request to the corresponding path under /v3/console':
    '变更申请需要登录：请将请求发送到 /v3/console 下的对应路径',
  'the approval rule for group {} applies only to configs. To include prompts and skills, set the rule again':
    '分组 {1} 的规则仅适用于配置。如需覆盖提示词和技能，请重新设置此规则',
  'proposal {} is already scheduled to change this MCP server or agent: withdraw it, or wait until it is published':
    '变更申请 {1} 将定时修改该 MCP 服务器或智能体：请撤回它，或等它发布',
  'proposal {} is already scheduled to change this prompt or skill: withdraw it, or wait until it is published':
    '变更申请 {1} 将定时修改该提示词或技能：请撤回它，或等它发布',
  'a proposal can change either configs or one prompt or skill: withdraw it and open a new one':
    '变更申请只能修改配置，或修改一个提示词或技能：请撤回后另建变更申请',
  'no namespace has the ID {}: run `rnacos namespace ls` to list the IDs': '不存在 ID 为 {1} 的命名空间',
  'too few users can approve changes to {}/{}: the rule requires {} users with write permission, including the author, and the cluster has {}. Grant write permission to more users':
    '能批准 {1}/{2} 变更的用户不足：{4} 人有写权限，而规则连同作者需要 {3} 人。请为更多用户授予写权限',
  'relaxing these rules later requires {} administrators, and the cluster has {}. To add one, assign the role {} in the console, or run `rnacos role add {} USER`':
    '之后放宽这些规则需要 {1} 名管理员，集群中只有 {2} 名。如需增加，请在控制台中分配 {3} 角色，或执行 rnacos role add {4} USER',
  'the proposal has {} of {} required approvals, and is published at the scheduled time only if it is fully approved by then':
    '该申请已获得 {1} 个批准（共需 {2} 个），只有在计划时间前获得全部批准才会发布',
  'proposal {} has reached the comment limit for your account': '变更申请 {1} 的评论过多，剩余名额保留给其他用户',
  'the proposal needs more approvals': '该变更申请需要更多批准',
  'the user who scheduled this proposal does not have write permission for all of its configs':
    '设置时间的用户无权发布所有这些配置',
  '{}; nothing was published': '{1}；未发布任何内容',
  'at most {} approval rules can be set per request': '一次最多 {1} 条规则',
  'the group or Data ID pattern exceeds the maximum length of {} bytes': '文本超过 {1} 字节',
  'the reason or comment exceeds the maximum length of {} bytes': '文本超过 {1} 字节',
  'the request body must be a JSON object with a `changes` field: {}': '请求内容不是包含变更的 JSON 对象：{1}',
  'a proposal must contain either config changes or approval rules': '变更申请须包含配置变更或审批规则',
  "invalid action '{}': expected approve, reject, withdraw, comment, schedule or publish":
    '操作 {1} 不是 approve、reject、withdraw、comment、schedule 或 publish',
  'the request body must be a JSON promotion request: {}': '请求内容不是有效的跨环境发布请求：{1}',
  'a promotion can name at most {} configs': '一次跨环境发布最多指定 {1} 个配置',
  'invalid cursor: use the `nextCursor` of a plan': 'cursor 无效：请使用计划返回的 nextCursor',
  'at most {} keys of 1 to {} bytes can be confirmed': '最多可以确认 {1} 个配置项，每个长度为 1 到 {2} 字节',
  'the request body must be a JSON array of items: {}': '请求内容不是条目的 JSON 列表：{1}',
  'variables must be a JSON array of variables: {}': 'variables 不是变量的 JSON 列表：{1}',
  'the request body is not a valid JSON object: {}': '请求内容不是有效的 JSON 对象：{1}',
  'the config was changed on the server, and the directory has not pulled that change':
    '配置已在服务端被修改，而目录尚未拉取该变更',
  'the config was deleted on the server, and the directory has not pulled that deletion':
    '配置已在服务端被删除，而目录尚未拉取该删除',
  'the config has a gray release that no push has started': '配置有不是由推送发起的灰度发布',
  'a gray release of this content was stopped': '该内容的灰度发布已被停止',
  'an earlier scheduled release changes the config': '更早的定时发布会修改该配置',
  'a config that clients encrypt cannot refer to secrets': '由客户端加密的配置不能引用凭据',
  '{}/{}: applications would get references to secrets as literal text; create the secrets, and propose the change again':
    '{1}/{2}：应用会收到未替换的凭据引用；请先创建凭据，再重新提交变更',
  '{} is not a valid MD5 hash': '{1} 不是有效的 MD5',
  'rules must be a JSON array: {}': 'rules 不是 JSON 列表：{1}',
  'the scheduled time was missed by more than an hour: publish the proposal now, or reschedule it':
    '错过发布时间超过一小时：请立即发布或重新设置时间',
  'the cluster was restored from a backup: set the time again': '集群已从备份恢复：请重新设置时间',
  'webhook {} not found': '没有 Webhook {1}',
  'the maximum of {} webhooks is reached': '已有 {1} 个 Webhook',
  'the stored value of {} would exceed the limit of {} bytes': '{1} 将超过 {2} 字节',
  'the stored value of {} is invalid: set it again, or delete it': '无法读取 {1} 的已存值：请重新设置或删除',
  'too many concurrent updates of this setting: try again': '其他人正在同时修改：请重试',
  'the maximum of {} quotas is reached: reset one to the default values first':
    '已有 {1} 个配额：请将其中一个恢复为默认值',
  "invalid language '{}': expected en or zh": '语言 {1} 既不是 en 也不是 zh',
  'invalid webhook URL: check the port, and encode / in a password as %2F':
    'Webhook 的地址不是有效的 URL：请检查端口，并把密码中的 / 写成 %2F',
  'the webhook URL must start with http:// or https://': 'Webhook 的地址须以 http:// 或 https:// 开头',
  '{} is not allowed: it is this host, a link-local address or a metadata service; use RNACOS_WEBHOOK_NETWORKS to allow additional networks':
    '不能连接 {1}：它是本机、链路本地地址或元数据服务；可用 RNACOS_WEBHOOK_NETWORKS 允许其他网络',
  'the webhook secret must be {} followed by 24 to 64 bytes in base64':
    'Webhook 的密钥须为 {1} 加 24 到 64 字节的 base64',
  "the filter '{}' is a list: use one pattern with *, or a separate webhook for each name":
    '过滤条件“{1}”是一个列表：请使用一个带 * 的模式，或为每个名称单独创建 Webhook',
  'JSON messages are signed, and this webhook has no secret: set one that is whsec_ followed by 24 to 64 bytes in base64':
    'JSON 消息需要签名，但该 Webhook 没有签名密钥：请设置一个，格式为 whsec_ 加上 24 到 64 字节的 base64 编码',
  'webhook filter exceeds the maximum length of {} bytes': '过滤条件超过 {1} 个字符',
  "invalid payload format '{}' in `form`: expected plain, dingtalk, feishu, wecom or slack":
    '格式 {1} 不是 plain、dingtalk、feishu、wecom 或 slack',
  'filter must be a JSON object: {}': 'filter 不是 JSON 对象：{1}',
  'the webhook receiver returned code {}: {}': '接收方返回代码 {1}：{2}',
  'the webhook response contains no result code': '接收方的应答没有代码',
  'the URL contains an @ after the host: specify the username and password separately':
    '地址的主机名之后含有 @：请单独填写用户名和密码',
  'invalid URL': '地址不是有效的 URL',
  'the webhook receiver sent no complete response within {} s': '{1} 秒内没有收到完整应答',
  'no valid {}, line {}, column {}: {}': '{1} 语法错误，第 {2} 行第 {3} 列：{4}',
  'a second `:` is not allowed here: quote the value': '此处不能再有 “:”：请给文本加引号',
  'a tab is not allowed here: indent with spaces': '此处不能使用制表符：请用空格缩进',
  'duplicate key {} in this mapping': '键 {1} 在此映射中重复出现',
  'missing closing quote': '引号没有结束',
  'missing `:` after this key': '该键后缺少 “:”',
  'expected {}, found {}': '此处应为 {1}，而不是 {2}',
  'a directive': '指令',
  'the end of the content': '文本结尾',
  'a list': '列表',
  'a mapping': '映射',
  'a line with less indentation': '缩进更少的行',
  'a key': '键',
  'a value': '值',
  'an alias': '别名',
  'an anchor': '锚点',
  'a tag': '标签',
  'a text': '文本',
  'a newline': '换行',
  'something else': '其他内容',
  'a list item starting with `-`': '以 “-” 开头的列表项',
  '`,` or `{}`': '“,” 或 “{1}”',
  'unmatched `{}`': '“{1}” 没有对应的左括号',
  'a list item is not allowed here': '此处不能有列表项',
  'a key is not allowed here': '此处不能有键',
  'expected a directive name': '此处应为指令名',
  'expected a version such as 1.1': '此处应为版本号，例如 1.1',
  'expected a space after the tag handle': '标签句柄后应有空格',
  'expected the end of the directive': '指令应在此处结束',
  'expected the end of the line': '该行应在此处结束',
  '`{}` starts an anchor name: quote the value': '“{1}” 表示锚点名的开头：请给文本加引号',
  'expected `>` after the tag': '标签后应有 “>”',
  'expected a space after the tag': '标签后应有空格',
  'expected `!`': '此处应为 “!”',
  'a tag must start with `!`': '标签须以 “!” 开头',
  'expected a tag name': '此处应为标签名',
  'a `%` must be followed by two hexadecimal digits': '“%” 后须有两位十六进制数字',
  'expected an indentation indicator from 1 to 9': '缩进须为 1 到 9',
  'the content of a block scalar must start on the next line': '文本应从下一行开始',
  'unexpected end of document in a quoted string': '文档在引号内结束',
  'unknown escape sequence `{}`: use `{}` or single quotes': '没有转义序列 {1}：请写成 {2}，或使用单引号',
  'expected {} hexadecimal digits': '此处应为 {1} 位十六进制数字',
  '{} must be followed by four hexadecimal digits': '{1} 后须有四位十六进制数字',
  'expected a value': '此处应为值',
  'the character U+{} is not allowed': '不允许使用字符 U+{1}',
  'expected the end of the document, found {}': '文档已结束，但后面还有 {1}',
  'a second %YAML': '%YAML 重复出现',
  'the YAML version must be 1.1': '版本须为 1.1',
  'duplicate tag handle': '该标签句柄已声明过',
  'undefined anchor: quote the value if it is a string': '前面没有该名称的锚点：请给文本加引号',
  'the values are nested more than {} levels deep': '值的嵌套超过 {1} 层',
  'the tag handle is not declared by a %TAG directive': '没有 %TAG 声明该标签的句柄',
  'cannot add keys to a value that is already defined': '不能向该值添加内容',
  'duplicate key': '键重复',
  'invalid number or date-time': '既不是数字也不是时间',
  'a value cannot start with `{}`: quote it': '值不能以 {1} 开头：请加引号',
  "invalid mode '{}': expected off, warn or refuse": '模式 {1} 不是 off、warn 或 refuse',
  'patterns must be a JSON array: {}': 'patterns 不是 JSON 列表：{1}',
  "the pattern '{}' can match no config: use only letters, digits and _ - . : *, and a separate rule for each name":
    '模式“{1}”不可能匹配任何配置：只能使用字母、数字和 _ - . : *，每个名称请单独设置一条规则',
  'more warnings for the author, which are not shown: {}': '另有 {1} 条给提交人的警告未显示',
  'at most {} syntax check patterns can be set per request': '一次最多 {1} 个规则',
  'the API token lifetime must be 1 to {} days': '令牌的有效期为 1 到 {1} 天',
  'token {} not found': '没有令牌 {1}',
  'the current password is incorrect': '当前密码不正确',
  'user {} not exist!': '用户 {1} 不存在',
  'cannot delete admin: {}': '不能删除管理员 {1}',
  "role '{}' is not permitted to create!": '不允许创建角色 {1}',
  "user '{}' already bound to the role '{}'!": '用户 {1} 已拥有角色 {2}',
  "invalid action '{}': expected r, w or rw": '操作 {1} 不是 r、w 或 rw',
  'have admin user cannot use it': '已有管理员',
  'the {} must be 1 to {} bytes long and contain no control characters': '{1} 须为 1 到 {2} 字节，且不含控制字符',
  'requests from the last 6 hours would have been rejected (distinct kinds: {}); update the clients that the console lists under Client authentication, or force the change (force=true)':
    '最近 6 小时有 {1} 类请求会被拒绝：请更新控制台“客户端鉴权”页面列出的客户端，或强制执行（force=true）',
  "invalid type '{}': expected config, naming, ai or lock": '类型 {1} 不是 config、naming、ai 或 lock',
  'no administrator exists yet: create one on the setup page of the web console, or set RNACOS_INIT_ADMIN_PASSWORD':
    '还没有管理员：请在控制台首页创建，或设置 RNACOS_INIT_ADMIN_PASSWORD',
  'login failed because of an incorrect username or password: log in again!': '登录时的用户名或密码不正确：请重新登录',
  'server is STARTING now: users are not loaded yet, please try again later!':
    '服务器正在启动，尚未加载用户，请稍后再试',
  '{} in group {} is selected in more than one namespace: export one namespace at a time':
    '所选配置中，分组 {2} 的 {1} 存在于多个命名空间：请逐个命名空间导出',
  'the user, role assignment, API token or signing secret already exists': '已存在',
  'user not found': '没有该用户',
  'role not found': '没有该角色',
  'an administrator already exists': '已有管理员',
  'cannot remove the last administrator': '不能移除最后一个管理员',
  'too many users, roles, permissions or API tokens': '数量过多',
  'too many open proposals, or too many comments on this proposal': '数量过多',
  'the password is empty': '密码为空',
  'the password is longer than {} bytes': '密码超过 {1} 字节',
  'the password is shorter than {} characters': '密码少于 {1} 个字符',
  'failed to get random bytes from the system to hash the password': '系统无法提供用于密码哈希的随机数',
  'the user is locked': '用户已被锁定',
  'the username is already in use': '其他用户已使用该名称',
  'the first administrator must have a local password': '第一个管理员必须使用此处的密码登录',
  'the user is locked: contact an administrator': '用户已被锁定：请联系管理员',
  'local passwords are for applications only: log in with your SSO or LDAP account':
    '此服务器的密码仅供应用使用：请使用企业账号登录',
  'another user has the same name as your external account: ask an administrator to link the two accounts':
    '你的企业账号名称已被其他用户使用：请联系管理员关联账号',
  'the LDAP server or identity provider is not responding: try again later': 'LDAP 或身份提供方没有响应：请稍后再试',
  'login failed because the cluster cannot update your account right now: try again later':
    '集群目前无法保存你的登录：请稍后再试',
  'the account is already linked to user {}': '该账号已属于用户 {1}',
  'access denied': '拒绝访问',
  'no client is connected with ID {}': '没有 ID 为 {1} 的已连接客户端',
  'invalid redirectAddress {}: expected ip:port': 'redirectAddress {1} 不是 ip:port 格式',
  'client {} is connected to another node and has too many subscriptions to list here: query that node directly':
    '客户端 {1} 订阅的服务过多，其他节点无法列出：请在它所连接的节点上查询',
  'clientId [ {} ] not exist': '客户端 {1} 不存在',
  'the cluster has no leader': '集群没有领导者',
  'this node cannot create a backup because a file is corrupt ({}): see `rnacos cluster status`':
    '此节点有文件损坏（{1}），无法备份：请查看 `rnacos cluster status`',
  'the leader did not respond: check whether the change was applied': '领导者没有响应：请检查操作是否已完成',
  'server is STARTING now, its members may belong to another cluster; see `rnacos health`':
    '服务器正在启动，其成员可能属于另一个集群；请运行 `rnacos health` 查看',
  'server is STARTING now, it has not caught up with its leader, please try again later!':
    '服务器正在启动，尚未与领导者同步，请稍后再试',
  'no leader is known': '没有已知的领导者',
  'not the leader; the leader is node {}': '领导者是节点 {1}',
  'the uncommitted Raft log entries exceed the size limit': '未提交的数据过多',
  'disk space is low on the leader or on too many members': '多数节点的磁盘空间不足',
  'the log entry exceeds the size limit': '条目超过大小限制',
  'leadership is being transferred': '正在移交领导权',
  'another membership change is in progress': '另一项成员变更正在进行',
  'the leader has not committed an entry in its current term yet': '领导者尚未提交其任期内的条目',
  'node {} is not a member': '节点 {1} 不是集群成员',
  'node {} is already a member with a different data directory': '节点 {1} 已以另一份数据作为成员：请先移除它',
  'the address is already used by node {}': '该地址属于节点 {1}',
  'the last voter cannot be removed': '不能移除最后一个投票成员',
  'node {} cannot become the leader now': '节点 {1} 目前不能成为领导者',
  'no leader is known: nothing was written, try again': '没有已知的领导者：未写入任何内容，请重试',
  'the cluster is overloaded: nothing was written, try again later': '集群过载：未写入任何内容，请稍后重试',
  'disk space is low: nothing was written; free space on the data volume, or delete old config history with `rnacos config trim-history --older-than 7d`':
    '磁盘空间不足：未写入任何内容。请释放数据卷的空间，或用 `rnacos config trim-history --older-than 7d` 删除较早的配置历史',
  'the data volume is too full to delete history: remove other files from the volume, or expand it':
    '数据卷已满，无法删除历史：请删除卷上的其他文件，或扩容数据卷',
  'stopped after writing {} configs; repeat the request with the policy SKIP or OVERWRITE: {}':
    '写入 {1} 个配置后中断，请选择“跳过”或“覆盖”策略后重试：{2}',
  'the write exceeds the size limit': '写入内容超过大小限制',
  'the node is stopping: nothing was written, try another node': '节点正在停止：未写入任何内容，请使用其他节点',
  'the raft log of this node has failed ({}): writes are rejected': '此节点的日志发生故障（{1}）：不接受写入',
  'the outcome is unknown: the write may have been applied': '结果未知：写入可能已完成',
  'timed out waiting for a leader with a quorum': '拥有多数节点的领导者没有及时响应',
  'this node is overloaded and did not catch up in time: try again, or try another node':
    '此节点繁忙：请重试，或使用其他节点',
  'too many pending reads': '等待的读取请求过多',
  'the node is stopping': '节点正在停止',
  'the Raft log of this node has failed ({}): the node rejects writes and is stopping':
    '此节点的日志发生故障（{1}）：不接受写入，正在停止',
  'this node may have lost part of its Raft log and does not count towards a quorum until it has caught up with a leader; if it is the only node, see `rnacos recover inspect`':
    '此节点可能丢失了部分日志，在领导者补全之前不参与表决；如果它是唯一的节点，请运行 `rnacos recover inspect`',
  'disk space is low: writes are rejected; free up space on the data volume':
    '磁盘空间不足：拒绝写入，请释放数据卷的空间',
  'no leader is known: writes are rejected, reads may be stale': '没有已知的领导者：拒绝写入，读取的数据可能已过时',
  'this node is catching up with the leader': '此节点正在与领导者同步',
  'this node is lagging behind the cluster and did not process the request; retry on another node':
    '此节点已落后于集群：未执行任何操作，请使用其他节点',
  'this node has just resumed from a pause and did not process the request; retry on another node':
    '该节点刚从暂停中恢复，未处理该请求；请在其他节点上重试',
  'this node is lagging behind the cluster: {}': '此节点已落后于集群：{1}',
  'this node is redirecting its clients; retry on another node': '此节点正在迁出客户端，请使用其他节点',
  "the local Raft log conflicts with the leader's log": '它的日志与 Leader 冲突',
  'the data volume is low on space': '它的数据盘空间不足',
  'the node cannot reach the leader': '它无法连接 Leader',
  'local disk writes are stalled': '它的磁盘无法完成写入',
  'the node receives no log entries from the leader, or is receiving a snapshot':
    '它收不到 Leader 的日志条目，或正在接收快照',
  "the configs would use more than {} MiB, three quarters of this node's memory: nothing was written; delete configs, or add memory (RNACOS_MEMORY)":
    '配置总量将超过 {1} MiB，即此节点内存的四分之三：未写入任何内容；请删除一些配置，或增加内存（RNACOS_MEMORY）',
  'your permissions changed during the request: the change was not written, try again':
    '请求期间你的权限发生了变化：变更未写入，请重试',
  'no leader has been found since this node started: start the other nodes, or check the network':
    '此节点启动后尚未找到 Leader：请启动其他节点，或检查网络',
  'failed to reload {}, so the previously loaded version stays in use: {}. Corrected files are reloaded within 10 s':
    '{1} 的当前内容无法使用，仍沿用之前读取的内容：{2}。修正后 10 秒内会重新读取',
  'API token {} {}: create a replacement if it is still needed, then revoke it (docs/guides/api-tokens.md)':
    'API 令牌 {1} {2}：如仍需要，请新建一个，然后撤销它',
  'connections from node {} are unencrypted: remove RNACOS_PEER_TLS=off on it and restart it':
    '来自节点 {1} 的连接未加密：请在该节点上删除 RNACOS_PEER_TLS=off 并重启它',
  'this node is storing the first administrator, or the key that signs login tokens':
    '此节点正在保存第一个管理员或登录令牌的签名密钥',
  'scheduled backups are failing: {}': '定时备份失败：{1}',
  'webhook {} is disabled, and sends nothing (docs/guides/webhooks.md)': 'Webhook {1} 已禁用，不会发送任何消息',
  'webhook {} has stopped, and sends nothing (docs/guides/webhooks.md)': 'Webhook {1} 已停止，不会发送任何消息',
  'RNACOS_RAFT_MEMBERS lists {}, which is not a member, and omits {}: update it, so that this node can rejoin if it loses its data':
    'RNACOS_RAFT_MEMBERS 中的 {1} 不是成员，且缺少 {2}：请更新该设置，以便此节点丢失数据后能重新加入',
  'node {} still uses the old cluster token: set RNACOS_CLUSTER_TOKEN=NEW,OLD on it and restart it (docs/operations/cluster.md)':
    '节点 {1} 仍使用旧的集群令牌：请在其上设置 RNACOS_CLUSTER_TOKEN=新令牌,旧令牌 并重启',
  'this node also accepts the old cluster token, because RNACOS_CLUSTER_TOKEN lists more than one: once all nodes use the new token, set only that one and restart the node (docs/operations/cluster.md)':
    '此节点也接受旧的集群令牌，因为 RNACOS_CLUSTER_TOKEN 含有逗号：当所有节点都使用新令牌后，请只保留新令牌并重启节点',
  'over 80 % of the capacity for {} is in use: see docs/operations/capacity.md':
    '{1} 的容量已使用超过 80%：请参阅 docs/zh/operations/capacity.md',
  'if node {} fails, the other nodes do not have enough capacity for its {}: add a node, or give the nodes more memory':
    '如果节点 {1} 故障，其他节点没有足够的容量接管它的 {2}：请添加节点，或为节点增加内存',
  'the instance list of service {} in namespace {} is larger than {} MiB, and some SDKs accept only 4 MiB: see docs/operations/large-services.md':
    '命名空间 {2} 中服务 {1} 的实例列表已超过 {3} MiB，而某些 SDK 最多只接受 4 MiB：请参阅 docs/zh/operations/large-services.md',
  'the client addresses of most nodes are unknown: start each node with RNACOS_CLIENT_ADDR set':
    '多数节点的地址未知：请启动这些节点，并为每个节点设置 RNACOS_CLIENT_ADDR',
  'renew the certificate; the new files are loaded without a restart': '请更新证书，新文件无需重启即可生效',
  'TLS clients reject this node. Renew the certificate; the new files are loaded without a restart':
    '使用 TLS 的客户端会拒绝此节点。请更新证书，新文件无需重启即可生效',
  'add the new CA certificate to the file, and issue client certificates from the new CA':
    '请把后继的颁发机构加入该文件，并为客户端签发它的证书',
  'clients with certificates from this CA are rejected. Replace the expired CA certificate':
    '持有其证书的客户端会被拒绝。请换成后继的颁发机构',
  'certificate {} in {} {}: {}': '{2} 中的证书 {1} {3}：{4}',
  'certificate {} in {} has expired ({} UTC): {}': '{2} 中的证书 {1} 已于 {3} UTC 过期：{4}',
  'certificate {} in {} expires on {} UTC: {}': '{2} 中的证书 {1} 将于 {3} UTC 过期：{4}',
  'node {}: {}': '节点 {1}：{2}',
  'has expired ({} UTC)': '已过期（{1} UTC）',
  'expires on {} UTC': '将于 {1} UTC 过期',
  'namespace {} is a read-only copy: change it at {}': '命名空间 {1} 是只读副本：请在 {2} 修改',
  'namespace {} of {} is a read-only copy: sync from {} instead': '{2} 的命名空间 {1} 是只读副本：请改为同步 {3}',
  'specify the namespaces to replicate to this cluster as read-only copies': '请指定要复制为只读副本的命名空间',
  '{} is an address of this cluster': '{1} 就是本集群',
  'cannot replicate from {} as a remote site: {}': '无法把 {1} 作为另一站点同步：{2}',
  'not connected to the remote registry': '没有连接',
  'this config or instance exists only in the local cluster; it is kept, but cannot be changed while the namespace is a read-only copy':
    '它只存在于此处；会保留，但在该命名空间为只读副本期间不能修改',
  'does not exist in the remote registry': '对方没有创建它',
  'at most {} configs can be deleted per request': '一次最多 {1} 个配置',
  'Config gray version not found': '找不到该灰度版本',
  'Config not exist, please publish Config first.': '配置不存在，请先发布配置',
  'Config is not in beta.': '该配置没有 beta 版本',
  'the request body must be a JSON array of configs to clone: {}': '请求内容不是要复制的配置的 JSON 列表：{1}',
  'too long changeMessage, over {}': '变更说明超过 {1} 个字符',
  'invalid search : {}': '无效的搜索方式：{1}',
  'at most {} services can be queried per request, got {}': '一次最多查询 {1} 个服务，不能是 {2} 个',
  'services must be a JSON array of service names: {}': 'services 不是名称的 JSON 列表：{1}',
  'at most {} namespaces can be compared, got {}': '最多比较 {1} 个命名空间，不能是 {2} 个',
  "invalid state '{}': expected same, differs, missing, inherited, unequal or unknown":
    '状态 {1} 不是 same、differs、missing、inherited、unequal 或 unknown',
  "invalid order '{}': expected changed or name": '排序方式 {1} 不是 changed 或 name',
  'configs must be a JSON array of groups and Data IDs: {}': 'configs 不是由 Group 和 Data ID 组成的 JSON 列表：{1}',
  'the search text is too long': '搜索内容过长',
  'the stored MD5 does not match the expected MD5': '配置已被他人更改',
  'Cas publish fail, server md5 may have changed.': '发布失败：配置已被他人更改',
  'a config can have at most {} gray versions': '一个配置最多有 {1} 个灰度版本',
  'the gray rule has an invalid format': '灰度规则的格式无效',
  'the gray rule has an unknown version': '灰度规则的版本未知',
  'the gray rule has an unknown type': '灰度规则的类型未知',
  'content is blank : {}': '内容为空',
  'invalid content, over {}': '内容超过 {1} 字节',
  'too long {}, over {}': '{1} 超过 {2} 个字符',
  'the change message exceeds the maximum length of {} characters': '变更说明超过 {1} 个字符',
  '{} exceeds the maximum length of {}': '{1} 超过 {2} 个字符',
  'too much config_tags, over {}': '标签超过 {1} 个',
  'namespace not exist': '命名空间不存在',
  'Imported metadata is invalid': '导入的元数据无效',
  'Failed to parse data': '无法解析数据',
  'Imported file data is empty': '导入的文件中没有数据',
  'No configuration selected': '没有选择配置',
  'invalid zip file: {}': '该文件不是可读取的 zip 文件：{1}',
  'a config in the manifest has a field that is not a string': '有配置的某个字段不是文本',
  'invalid {} in line {}; save the file as UTF-8': '第 {2} 行不是有效的 {1}，请将文件另存为 UTF-8',
  '{} is listed twice, with different fields': '{1} 被列出两次，且字段不同',
  'YAML aliases are not supported': '不支持别名',
  'the archive entry exceeds {} bytes': '条目超过 {1} 字节',
  'checksum mismatch in the archive entry': '条目的校验和不符',
  'cfgId is required for each config to clone': '要复制的配置缺少 cfgId',
  'the file contains no configs': '该文件中没有配置',
  'namespaceId [{}] mismatch the pattern': '命名空间 ID {1} 的格式无效',
  'namespaceName [{}] contains illegal char': '命名空间名称 {1} 含有非法字符',
  'namespaceDesc is longer than {} characters': '命名空间描述超过 {1} 个字符',
  'too long namespaceId, over {}': '命名空间 ID 超过 {1} 个字符',
  'namespaceId [ {} ] not exist': '命名空间 {1} 不存在',
  'the namespaceId is existed, namespaceId: {}': '命名空间 {1} 已存在',
  'the namespace already exists': '命名空间已存在',
  'the namespace does not exist': '命名空间不存在',
  'the default namespace cannot be changed': '不能更改默认命名空间',
  'the limit of {} namespaces has been reached': '已有 {1} 个命名空间',
  'illegal namespace': '无效的命名空间',
  'the health checker is longer than {} bytes': '健康检查配置超过 {1} 字节',
  'the node had no quorum or was not ready when the backup was created; other nodes may have had newer data':
    '创建备份时，该节点没有多数派或尚未就绪；其他节点可能有更新的数据',
  'protectThreshold is not a number': '保护阈值不是数字',
  "more than {} instances have '{}' in their address: enter a more specific address":
    '地址包含 {2} 的实例超过 {1} 个：请输入更完整的地址',
  'cluster {} is not found!': '找不到集群 {1}',
  'service not found, namespace: {}, serviceName: {}': '命名空间 {1} 中没有服务 {2}',
  'service {} is not found!': '找不到服务 {1}',
  'there are {} subscribers, but only the first {} MiB from each node can be listed: request an earlier page':
    '共有 {1} 个订阅者，每个节点只能列出前 {2} MiB：请查看靠前的页',
  'instances must be a JSON array of instances: {}': 'instances 不是实例的 JSON 列表：{1}',
  '{} instances exceed the limit of {}: update them in batches': '{1} 个实例超过上限 {2}：请分批更改',
  'seconds must be from 1 to {}, and is only valid when taking instances offline': 'seconds 仅用于下线实例：1 到 {1}',
  "Param 'healthChecker' is illegal, its path must not contain a host: the check connects to the instance":
    '健康检查的路径不能包含主机：检查只连接实例本身',
  'Console only supports deregistering persistent instances': '控制台只能注销持久化实例',
  'the healthChecker is not a JSON object': '健康检查配置不是 JSON 对象',
  'the healthChecker type must be TCP, HTTP, MYSQL or NONE, not {}':
    '健康检查的类型须为 TCP、HTTP、MYSQL 或 NONE，而不是 {1}',
  'invalid {} in healthChecker': '健康检查的 {1} 无效',
  'the service already exists': '服务已存在',
  'service not found': '没有该服务',
  'the service still has instances': '服务仍有实例',
  'the instance type (ephemeral or persistent) does not match the service': '该服务用于另一种类型的实例',
  'the instance metadata is too large': '为该实例设置的元数据过多',
  'weight error': '权重无效',
  'instance error': '实例无效',
  'selector error': '选择器无效',
  'service already exist': '服务已存在',
  'service not exist': '服务不存在',
  'service delete failure': '服务删除失败',
  'connection refused': '连接被拒绝',
  'no connection': '无法连接',
  'host name not found': '找不到主机名',
  'no HTTP response': '没有 HTTP 响应',
  'HTTP status {}': 'HTTP 状态码 {1}',
  "invalid range '{}': expected hour or day": '范围 {1} 不是 hour 或 day',
  'console file {} not found': '控制台没有文件 {1}',
  "Method '{}' is not supported.": '不支持方法 {1}',
  'over max size': '超过大小限制',
  'parameter validate error': '参数无效',
  'server error': '服务器错误',
  'too many concurrent large requests: the request was not processed, try again':
    '同时处理的大请求过多：未执行任何操作，请重试',
  "Param '{}' is illegal, it must be a single string value.": '参数 {1} 只能有一个值',
  'no such api:{}:{}': '没有接口 {1} {2}',
  'too many concurrent uploads: the upload was not processed, try again': '正在接收其他文件：未执行任何操作，请重试',
  'not enough free disk space to store and process the file': '磁盘空间不足以存放该文件及其内容',
  'failed to store the uploaded file; see the server log for details': '服务器无法保存该文件，原因见其日志',
  'serialize page error, dataId={}, group={};caused: pageNo and pageSize must be greater than zero':
    '页码和每页数量必须大于零',
  "Required parameter '{}' should be positive integer, current is {}": '参数 {1} 须为正整数，当前为 {2}',
  "Required request parameter '{}' for method parameter type {} is not present": '缺少参数 {1}',
  "required parameter '{}' is missing": '缺少参数 {1}',
  "Required parameter '{}' type {} is not present": '缺少参数 {1}',
  'parameter {} is missing': '缺少参数 {1}',
  'parameter missing': '缺少参数',
  '{} is not a valid {}': '{1} 不是 {2}',
  'resource not found': '找不到资源',
  'resource conflict': '资源冲突',
  '{} RNACOS_NAMING_METADATA_MAX sets this limit.': '{1}。此上限由 RNACOS_NAMING_METADATA_MAX 设置',
  "Param '{}' is illegal, the param length should not exceed {}.": '{1} 的长度不能超过 {2}',
  "Param '{}' is illegal, illegal characters should not appear in the param.": '{1} 含有非法字符',
  'invalid {} : {}': '{1} 无效：{2}',
  'the request has more than {} values in its JSON and lists: split it into smaller requests':
    '请求的 JSON 和列表中的值超过 {1} 个：请拆分为多个较小的请求',
  'at most {} configs can be changed together, got {}': '一次最多同时更改 {1} 个配置，而不是 {2} 个',
  'somebody has changed it meanwhile': '已被他人更改',
  'the permissions of an OIDC client cannot be verified at the scheduled time: schedule the proposal as a user or with an API token':
    '以后无法检查此程序的权限：请由用户或 API 令牌设置时间',
  'the scheduled time is in the past': '该时间已过',
  'you do not have write permission for all configs in this proposal: another user must approve it':
    '你无权发布所有这些配置，须由他人批准',
  'an approval rule can require at most {} approvals': '最多要求 {1} 人批准',
  'the approval rules in a proposal cannot be edited: open a new proposal': '若要设置其他规则，请新建变更申请',
  'invalid action {}: expected `pause`, `resume`, `confirm` or `dismiss`':
    'action 应为 `pause`、`resume`、`confirm` 或 `dismiss`，而不是 {1}',
  "invalid policy '{}': expected SKIP or OVERWRITE": 'policy {1} 既不是 SKIP 也不是 OVERWRITE',
  'remote registry: {}': '源端注册中心：{1}',
  'this node has not loaded all instances yet': '该节点尚未获知全部实例',
  'more than {} instances are offline: filter by part of the address': '已下线的实例超过 {1} 个：请输入地址的一部分',
  "'{}' is not an IP address: enter addresses such as 10.0.0.7, separated by commas":
    '{1} 不是 IP 地址：请输入类似 10.0.0.7 的地址，用逗号分隔',
  'this binary was built without `--features mysql`': '构建该程序时未启用 `--features mysql`',
  'an SQL dump has its own namespaces; remove `{}=`': 'SQL 文件自带命名空间，请去掉 `{1}=`',
  'line {}: {}': '第 {1} 行：{2}',
  'the file is not valid UTF-16; save it as UTF-8': '文件不是有效的 UTF-16，请另存为 UTF-8',
  'the file is compressed; extract the dump first': '文件已压缩，请先解压',
  'NUL character in line {}, as in a binary file or in UTF-16 without a byte order mark; remove it, or save the file as UTF-8':
    '第 {1} 行含有 NUL 字符，常见于二进制文件或不带字节顺序标记（BOM）的 UTF-16：请删除该字符，或将文件另存为 UTF-8',
  'invalid DELIMITER': 'DELIMITER 无效',
  'the file ends inside this statement; it is incomplete, or lacks the final `;`':
    '文件在这条语句中间结束：文件不完整，或缺少结尾的 `;`',
  'the statement exceeds the limit of {} MiB': '语句超过 {1} MiB 的上限',
  '{}; only dumps of MySQL and MariaDB are supported: for PostgreSQL or another database, use `rnacos import nacos URL`':
    '{1}；仅支持 MySQL 和 MariaDB 的转储文件：PostgreSQL 或其他数据库请使用 `rnacos import nacos URL`',
  'this is a PostgreSQL dump': '这是 PostgreSQL 的转储文件',
  'the column md5 shows that backslashes are not escape characters in this file':
    'md5 列表明，此文件中的反斜杠不是转义字符',
  '{} has the unknown type {}; use text, json, xml, yaml, html, properties or toml':
    '{1} 的类型 {2} 未知：请使用 text、json、xml、yaml、html、properties 或 toml',
  'unsupported SQL at `{}`; remove the statement, or load the file into MySQL and use `rnacos import mysql`; {}':
    '不支持 `{1}` 处的 SQL：请删除该语句，或先将文件加载到 MySQL，再使用 `rnacos import mysql`；{2}',
  'a value must be an integer': '取值必须是整数',
  'the encoding of a value is not UTF-8; convert the file, or dump with --default-character-set=utf8mb4':
    '取值不是 UTF-8 编码：请转换文件编码，或在导出时加上 --default-character-set=utf8mb4',
  'failed to write a temporary file: {}': '写入临时文件失败：{1}',
  'the table has no column `{}`': '表中没有 `{1}` 列',
  'a row ID is out of range': '行 ID 超出范围',
  'duplicate entry for a unique key': '唯一键重复',
  'the order of the columns is unknown; add the CREATE TABLE statement to the file':
    '无法确定列的顺序，请在文件中加上 CREATE TABLE 语句',
  'the number of values differs from the number of columns': '值的个数与列数不一致',
  'this change is never committed; the file is incomplete, or uses ROLLBACK':
    '该修改未提交：文件不完整，或使用了 ROLLBACK',
  'the table exists already': '表已存在',
  'the dump exceeds a limit; see docs/guides/migrate-from-sql-dump.md#supported-sql':
    'SQL 文件超出上限，请参见 docs/zh/guides/migrate-from-sql-dump.md',
  'the file has no Nacos tables: config_info is missing': '文件中没有 Nacos 的数据表：缺少 config_info',
  'the file has the Nacos databases {}; select one with `rnacos import sql --database`':
    '文件中的 Nacos 数据库为 {1}，请用 `rnacos import sql --database` 选择其一',
  'invalid time zone {}: use a name such as Asia/Shanghai, or an offset such as +08:00':
    '时区 {1} 无效：请使用 Asia/Shanghai 这样的名称，或 +08:00 这样的偏移量',
  'the gray release already reaches {}% and can only expand; to reach fewer clients, stop it first':
    '灰度范围已达 {1}%，只能扩大；如需缩小，请先停止灰度',
  'the percentage must be between 1 and 100': '百分比必须在 1 到 100 之间',
  'the gray release {} does not select clients by percent': '灰度发布 {1} 不是按百分比选择客户端的',
  'the file is incomplete: it lacks the line `-- Dump completed`. If you shortened it on purpose, append that line':
    '文件不完整：缺少 `-- Dump completed` 一行。如果是有意删减的，请在末尾补上这一行',
  'this statement lacks its `;`': '该语句缺少 `;`',
  'the database of the earlier tables is unknown; begin the file with a USE statement':
    '无法确定之前的表属于哪个数据库，请在文件开头添加 USE 语句',
  'the list of clients that would be rejected is incomplete, because node {} did not respond; try again, or force the change (force=true)':
    '节点 {1} 没有响应，将被拒绝的客户端列表不完整；请重试，或强制执行（force=true）',
  'the list of clients that would be rejected is incomplete: it has only the latest {} entries; update these clients, or force the change (force=true)':
    '将被拒绝的客户端列表不完整：只包含最近的 {1} 条；请更新这些客户端，或强制执行（force=true）',
  'an LDAP or SSO account has this name: assign its roles yourself if it is the same person':
    '已有同名的 LDAP 或 SSO 账号：如果是同一个人，请手动分配角色',
  'this proposal builds on proposal {}, which is not approved yet': '该申请基于变更申请 {1}，而后者尚未通过审批',
  'proposal {} is outdated, and this release would fail with it: withdraw it first':
    '变更申请 {1} 已失效，本次发布会随之失败：请先撤回它',
  'not imported because access was changed in this cluster; --ignore-base imports it':
    '本集群已修改过该访问权限，因此未导入；使用 --ignore-base 可强制导入',
  'a local password unlinks the SSO or LDAP account, so its logins cannot be kept':
    '设置本地密码会解除与 SSO 或 LDAP 账号的关联，因此无法保留其登录状态',
  'the user or API token that scheduled the proposal is no longer allowed to publish it, so it will fail: schedule it again':
    '设置定时发布的用户或 API 令牌已无权发布该变更申请，因此发布将会失败：请重新设置定时发布',
  'an approver is no longer allowed to publish the proposal, so it will fail unless another user approves it':
    '有审批人已无权发布该变更申请，除非由其他用户批准，否则发布将会失败',
  'user {} still has role {} through a group of its SSO or LDAP account: remove the account from that group, or lock the user':
    '用户 {1} 仍通过其 SSO 或 LDAP 账号的用户组拥有角色 {2}：请将账号移出该用户组，或锁定该用户',
  'these users still have role {} through a group of their SSO or LDAP account: {}':
    '以下用户仍通过其 SSO 或 LDAP 账号的用户组拥有角色 {1}：{2}',
  'role {} has no permissions yet': '角色 {1} 还没有任何权限',
  'revoked the API tokens of role {}: {}': '已撤销角色 {1} 的 API 令牌：{2}',
  'role {} still grants access to these resources through: {}': '角色 {1} 仍可通过以下权限访问这些资源：{2}',
  'these scheduled proposals will now fail, unless they are scheduled and approved again: {}':
    '以下定时变更申请将会失败，除非重新设置定时发布并重新批准：{1}',
  'failed to check the scheduled proposals: {}': '检查定时变更申请失败：{1}',
  'the SSO or LDAP account of {} can log in again, which recreates the user, unlocked and with the roles of its groups: disable the account at its source':
    '{1} 的 SSO 或 LDAP 账号仍可登录，登录后会重新创建用户，新用户未被锁定，并拥有其用户组对应的角色：请在账号来源处禁用该账号',
  'user {} has created API tokens that would stay valid: {}; revoke them first, or pass --keep-api-tokens (keepApiTokens=true)':
    '用户 {1} 创建的以下 API 令牌仍将有效：{2}。请先撤销它们，或选择保留',
  "a new approval rule must name its approver role (--approver-role); '*' lets every account with write permission approve, also that of an application":
    '新的审批规则必须指定审批人角色。* 表示任何有写权限的账号都可以批准，包括应用的账号',
  'this node has no quorum or is not ready, so other nodes may have newer data: use another node, or back this one up with `rnacos backup --allow-stale` (allowStale=true)':
    '本节点没有多数派或尚未就绪，其他节点可能有更新的数据：请使用其他节点，或允许备份可能过时的数据',
  '{} already has a gray release; end it, or update it with --gray {}': '{1} 已有灰度发布 {2}：请先结束它，或更新它',
  'the API tokens that {} has created stay valid until you revoke them: {}':
    '{1} 创建的 API 令牌在撤销之前仍然有效：{2}',
  'user {} still has access to the same resources through these roles: {}':
    '用户 {1} 仍可通过以下角色访问相同的资源：{2}',
  'some users of role {} still have access to these resources through other roles: {}':
    '角色 {1} 的部分用户仍可通过其他角色访问这些资源：{2}',
  'these API tokens have role {}, and get every permission that you grant it: {}':
    '以下 API 令牌拥有角色 {1}，会获得授予该角色的所有权限：{2}',
  '{} is now a local user; to restore its LDAP or SSO login, link it again':
    '{1} 现在是本地用户；如需恢复其 LDAP 或 SSO 登录，请重新关联账号',
  'each login of {} lasts only for the rest of its lifetime, which can be seconds: give its applications the new password now':
    '{1} 的每个登录仅在其剩余有效期内有效，可能只有几秒：请立即为其应用配置新密码',
  'the logins of {} have ended: restart its applications with the new password':
    '{1} 的登录已失效：请使用新密码重启其应用',
  'client authentication is required on node {}, but disabled on this node: use the same RNACOS_ENABLE_OPEN_API_AUTH on all nodes':
    '节点 {1} 要求客户端鉴权，但此节点未开启：请在所有节点上使用相同的 RNACOS_ENABLE_OPEN_API_AUTH',
  'client authentication is required, but {} allows anyone to use {}': '客户端鉴权已开启，但 {1} 允许任何人使用 {2}',
  'the admin API': '管理 API',
  'the console and its API': '控制台及其 API',
  'the public entries of the AI registry': 'AI 注册中心的公开条目',
  'DNS lookups of instances': 'DNS 查询实例',
  'the LDAP server finds none of the linked accounts, so rnacos does not revoke their access: check RNACOS_LDAP_USER_BASE_DN, RNACOS_LDAP_USER_FILTER and the permissions of the service account, or delete the users whose accounts no longer exist':
    'LDAP 服务器中找不到任何已关联的账号，因此 rnacos 不会收回它们的访问权限：请检查 RNACOS_LDAP_USER_BASE_DN、RNACOS_LDAP_USER_FILTER 和服务账号的权限，或删除账号已不存在的用户',
  'administrator {} has a publicly known password, so anyone can log in as this user: change it in the console, or with `rnacos user reset-password {}`':
    '管理员 {1} 使用了众所周知的密码，任何人都能以该用户身份登录：请在控制台中修改密码，或执行 rnacos user reset-password {2}',
  'a cluster of several nodes that requires logins also needs a cluster token: stop all nodes, set the same RNACOS_CLUSTER_TOKEN on each, and start them again':
    '要求登录的多节点集群还需要集群令牌：请停止所有节点，为每个节点设置相同的 RNACOS_CLUSTER_TOKEN，然后重新启动',
  'node {} cannot tell which clients would be rejected: create an administrator, and set RNACOS_ENABLE_OPEN_API_AUTH=observe instead of false; or force the change (force=true)':
    '节点 {1} 无法判断哪些客户端会被拒绝：请创建管理员，并将 RNACOS_ENABLE_OPEN_API_AUTH 从 false 改为 observe；或强制执行（force=true）',
  'node {} serves other machines only while the switch is on: set RNACOS_ENABLE_OPEN_API_AUTH=false on it and restart it first':
    '节点 {1} 仅在开关打开时为其他机器提供服务：请先在该节点上设置 RNACOS_ENABLE_OPEN_API_AUTH=false 并重启',
  'node {} requires logins by RNACOS_ENABLE_OPEN_API_AUTH=true: set it to false and restart that node':
    '节点 {1} 因 RNACOS_ENABLE_OPEN_API_AUTH=true 而要求登录：请将其设为 false 并重启该节点',
  'node {} did not respond: if you force the switch off (force=true), that node stops unless it has RNACOS_ENABLE_OPEN_API_AUTH':
    '节点 {1} 没有响应：如果强制关闭开关（force=true），而该节点未设置 RNACOS_ENABLE_OPEN_API_AUTH，它将停止运行',
};
