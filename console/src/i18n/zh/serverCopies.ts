/** Messages of the server about the plans of promotions, clones and imports. */
export const copyMessages: Record<string, string> = {
  'the request body must be a JSON restore request: {}': '请求内容不是有效的恢复请求：{1}',
  'a promotion with `configs` cannot have `pattern` or `mapSuffix`':
    '指定了 configs 的跨环境发布不能再指定 pattern 或 mapSuffix',
  'invalid suffix: {}': '后缀无效：{1}',
  'several selected configs would become {}/{}: select only one of them':
    '多个选中的配置都会成为 {1}/{2}：请只选择其中一个',
  'invalid baseMarks: send the change of the plan as it is': 'baseMarks 无效：请原样发送计划中的变更',
  "the server's plan has no configs": '服务器返回的计划中没有配置',
  'the environment-specific keys have changed since the plan was made; nothing was changed':
    '生成计划之后，环境专属配置项发生了变化，未做任何修改',
  'the environment-specific key {} matches no key, so it protects nothing; a mark is a full path, such as spring.datasource.password':
    '环境专属配置项 {1} 没有匹配任何配置项，因此不起保护作用；请填写完整路径，例如 spring.datasource.password',
  'the content may come from another namespace, and would change these environment-specific keys of {}: {}; confirm each with --confirm-key, or copy the config into another namespace and promote it from there':
    '内容可能来自其他命名空间，并且会修改 {1} 的以下环境专属配置项：{2}；请用 --confirm-key 逐项确认，或先将配置复制到另一个命名空间，再从那里跨环境发布',
  'the content may come from another namespace, and would change these environment-specific keys of {}: {}; confirm each with --confirm-key, or copy the config into another namespace and promote it from there ({})':
    '内容可能来自其他命名空间，并且会修改 {1} 的以下环境专属配置项：{2}；请用 --confirm-key 逐项确认，或先将配置复制到另一个命名空间，再从那里跨环境发布（{3}）',
  'no write permission for secret {} in namespace {}, which a new reference requires':
    '没有命名空间 {2} 中凭据 {1} 的写权限，而添加引用需要该权限',
  'the config stores an MCP server or an agent': '该配置存储的是 MCP 服务或智能体',

  // The causes for which a config is held back.
  'the source': '来源',
  'the target': '目标',
  'the merged content': '合并后的内容',
  'the target has {}': '目标中已有 {1}',
  'the target has no value for {}': '目标中没有 {1} 的值',
  'only the target has the list item of {}': '{1} 所在的列表项只存在于目标中',
  '{} cannot be kept, because the indexes of its list have gaps': '无法保留 {1}，因为其列表的下标不连续',
  'the list item of {} cannot be paired by a name that is text, or by its unmarked values':
    '无法通过文本名称或未标记的值找到 {1} 所在列表项的对应项',
  'the document of {} cannot be paired, because several have the same profile':
    '无法找到 {1} 所在文档的对应文档，因为多个文档的 profile 相同',
  'the source has no document with the profile of {}': '来源中没有与 {1} 所在文档 profile 相同的文档',
  'the list item of {} moves to a position that is not marked': '{1} 所在的列表项移到了未标记的位置',
  'the target spells {} as {}': '目标将 {1} 写作 {2}',
  '{} has {} more than once': '{1} 中多次出现 {2}',
  '{} refers to {}, which only the target defines': '{1} 引用了只在目标中定义的 {2}',
  'the two contents have different structures at {}': '两份内容在 {1} 处的结构不同',
  'nothing would remain of the content': '合并后的内容将为空',
  'a second parser cannot read the contents to check the result': '用于校验结果的第二个解析器无法读取这些内容',
  'applications would read another value for {}': '应用读到的 {1} 的值会改变',
  'two edits of the content overlap': '对内容的两处修改相互重叠',
  'the merged content would be too large': '合并后的内容过大',
  'the source is {}, and the target is {}': '来源的格式是 {1}，而目标的格式是 {2}',
  'the YAML block of {} would change, because a content ends without a line break':
    '{1} 的 YAML 文本块会改变，因为有一份内容的末尾没有换行符',
  '{} would change, because a YAML anchor shares values between keys': '{1} 会改变，因为多个配置项通过 YAML 锚点共用值',
  '{} does not have the type YAML, JSON, TOML or properties': '{1} 的类型不是 YAML、JSON、TOML 或 properties',
  '{} has the type properties, but contains {}': '{1} 的类型是 properties，但内容是 {2}',
  '{} is larger than {} MiB': '{1} 超过 {2} MiB',
  '{} is {} that cannot be split into keys': '{1} 是无法拆分为配置项的 {2}',
  '{} contains {}, line {}, column {}: {}': '{1} 中有 {2}，第 {3} 行第 {4} 列：{5}',
  'no valid {}': '{1} 语法错误',
};
