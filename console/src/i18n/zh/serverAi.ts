/** Messages of the server about prompts and skills, as in `server.ts`. */
export const aiMessages: Record<string, string> = {
  '{} {} has no such version': '{2} 没有该版本',
  '{} {} has no version {} that is available to clients': '{2} 没有可供客户端使用的版本 {3}',
  'the uploaded file is missing or empty': '未选择文件，或文件为空',
  'skillName {} does not match the name {} in skillCard': 'skillName 为 {1}，而 skillCard 中的名称为 {2}',
  '{} must be at most {} characters long': '{1} 最多 {2} 个字符',
  'bizTags can have at most {} tags of up to {} bytes': '标签最多 {1} 个，每个不超过 {2} 字节',
  'the limit of {} prompts and skills is reached': '提示词和技能已达上限 {1} 个',
  'the prompt template exceeds the limit of {} KiB': '提示词模板最大 {1} KiB',
  'promptKey must be 1 to {} printable characters': '提示词名称须为 1 到 {1} 个可见字符',
  'too many skills are being unpacked concurrently: the request was not processed, try again':
    '正在解压其他技能：未执行任何操作，请重试',
  '{}/{}: {}; nothing was changed': '{1}/{2}：{3}；未做任何更改',
  'version {} not found': '版本 {1} 不存在',
  'version {} has the label {}: move or remove the label first': '版本 {1} 带有标签 {2}：请先移动或删除该标签',
  'a prompt or skill can have at most {} versions: delete old ones with `rnacos prompt rm` or `skill rm` and --keep':
    '最多 {1} 个版本：请用 rnacos prompt rm 或 skill rm 加 --keep 删除旧版本',
  'failed to read prompt: {}': '无法读取提示词：{1}',
  'failed to parse a prompt: {}': '无法读取提示词：{1}',
  'exists only in this cluster': '仅存在于此处',
  'exists only in this cluster; use `rnacos export nacos` to copy it': '仅存在于此处；可用 rnacos export nacos 复制',
  'the remote registry does not support prompts and skills': '对方注册中心不支持提示词和技能',
  'cluster-specific settings are not copied; configure them again in the target': '每个集群各自独立，请重新设置',
  'another MCP server in this namespace has the same name': '该命名空间中已有同名的 MCP 服务',
  '{}: update that server instead': '{1}，请改为更新该服务',
  'MCP server {} already exists with the ID {}': 'MCP 服务 {1} 已存在，其 ID 为 {2}',
  'MCP server {} already exists in the other registry with the ID {}':
    'MCP 服务 {1} 已存在于对方注册中心，其 ID 为 {2}',
  'MCP server {} is not copied between namespaces, because {}; to copy it, name {} in `rnacos config promote` or `rnacos import zip --entry`':
    'MCP 服务 {1} 不会跨命名空间复制，因为{2}；如需复制，请在 `rnacos config promote` 或 `rnacos import zip --entry` 中指明 {3}',
  'agent {} is not copied between namespaces, because {}; to copy it, name {} in `rnacos config promote` or `rnacos import zip --entry`':
    '智能体 {1} 不会跨命名空间复制，因为{2}；如需复制，请在 `rnacos config promote` 或 `rnacos import zip --entry` 中指明 {3}',
  'it has the {} {}': '它带有地址 {2}',
  'applications register it': '它由应用注册',
  'the config of its version {} is not included': '未包含其版本 {1} 的配置',
  'MCP server {} is left unchanged, because {} in the target': 'MCP 服务 {1} 保持不变，因为在目标端{2}',
  'agent {} is left unchanged, because {} in the target': '智能体 {1} 保持不变，因为在目标端{2}',
  'version {} was deleted': '版本 {1} 已被删除',
  'version {} is offline': '版本 {1} 已下线',
  'version {} was rolled back': '版本 {1} 已被回滚',
  'an application has released version {}': '应用已发布版本 {1}',
  'the version was taken offline in the target': '该版本已在目标端下线',
  'the label {} was moved back in the target': '标签 {1} 已在目标端被移回',
  'Dubbo applications write this config in each namespace, so it is not copied':
    '该配置由 Dubbo 应用在各个命名空间中自行写入，因此不会复制',
  'namespace {} has several MCP servers named {}, and clients get the one with the ID {}: delete the other with `rnacos config rm {} -g {} -n {}`':
    '命名空间 {1} 中有多个名为 {2} 的 MCP 服务，客户端获取到的是 ID 为 {3} 的那个：请用 `rnacos config rm {4} -g {5} -n {6}` 删除另一个',
  'version {} has this content, and was rolled back or taken offline; to publish it again, give the draft a version number':
    '版本 {1} 的内容与此相同，且已被回滚或下线；如需再次发布，请为草稿指定版本号',
  'no draft version exists': '没有草稿',
  'version {} is still a draft: submit or delete it first': '版本 {1} 仍是草稿：请先提交或删除它',
  'version {} already exists': '版本 {1} 已存在',
  'version {} is {}: this operation requires {}': '版本 {1} 的状态为 {2}，此操作需要 {3}',
  'version {} is not a semantic version such as 1.0.0': '版本 {1} 不是语义化版本号，例如 1.0.0',
  'a skill is limited to {} files, {} MiB uncompressed and {} MiB compressed':
    '技能最多 {1} 个文件，解压后 {2} MiB，压缩后 {3} MiB',
  'file {} is a link, is outside the skill directory, or has a name that is invalid on Windows':
    '文件 {1} 是链接、位于文件夹之外，或其名称在 Windows 上不可用',
  'file name {} is not valid UTF-8: create the zip file with UTF-8 names, or use `rnacos skill push`':
    '文件名 {1} 不是 UTF-8：请用 UTF-8 文件名重新打包，或使用 `rnacos skill push`',
  'the zip file contains multiple skills ({}): upload them one by one, or use upload/batch':
    '文件中有多个技能（{1}）：请逐个上传，或通过 upload/batch 一次上传',
  'two directories contain a skill named {}: rename one of them': '另一个文件夹中也有名为 {1} 的技能：请重命名其中一个',
  'skipped files outside the skill directory: {}': '以下内容位于技能文件夹之外，未上传：{1}',
  'the MCP server references {}@@{} for its endpoints, which is not a valid service name: {}':
    'MCP 服务将从 {1}@@{2} 获取地址，但这不是合法的服务名：{3}',
  'updated_since must be a timestamp such as 2026-01-31T12:00:00Z': 'updated_since 须为时间，例如 2026-01-31T12:00:00Z',
  'the zip file contains no SKILL.md': '文件中没有 SKILL.md',
  'SKILL.md, line {}: invalid UTF-8; save the file as UTF-8': 'SKILL.md 第 {1} 行不是 UTF-8：请将文件保存为 UTF-8',
  'SKILL.md, line 1: the file must begin with front matter (a name and a description between two --- lines)':
    'SKILL.md 第 1 行：文件开头的两行 --- 之间必须写明 name 和 description',
  'SKILL.md, line {}: invalid YAML; use only NAME: VALUE between the --- lines, and quote multi-line values':
    'SKILL.md 第 {1} 行不是 YAML：两行 --- 之间只能写“名称: 值”，多行的值须加引号',
  'SKILL.md has no {}: add it to the front matter, between the --- lines':
    'SKILL.md 缺少 {1}：请写在开头的两行 --- 之间',
  'SKILL.md, line {}: version {} is not a semantic version such as 1.2.0':
    'SKILL.md 第 {1} 行：版本 {2} 不是语义化版本号，请写成 1.2.0 这样的形式',
  '{}: version {} is not a semantic version such as 1.2.0': '{1}：版本 {2} 不是语义化版本号，请写成 1.2.0 这样的形式',
  'SKILL.md, line {}: {}': 'SKILL.md 第 {1} 行：{2}',
  'the name {} must have 1 to {} lower-case letters, digits and single hyphens':
    '名称 {1} 须为 1 到 {2} 个小写字母、数字或单个连字符',
  'the version is not a semantic version such as 1.0.0': '该版本不是语义化版本号，例如 1.0.0',
  'the author, message and description must each have at most {} characters':
    '作者、提交说明和描述均不能超过 {1} 个字符',
  'the prompt template exceeds {} KiB': '提示词模板超过 {1} KiB',
  'SKILL.md declares a different name: {}': 'SKILL.md 声明了另一个名称：{1}',
};
