/** The plans of promotions and clones. */
export const promotion: Record<string, string> = {
  'Configs that differ only in environment-specific keys count as identical.': '仅环境专属配置项不同的配置视为相同。',
  'Held back': '暂不发布',
  'This config stores an MCP server or an agent, so promotion skips it.':
    '此配置存储的是 MCP 服务或智能体，跨环境发布时会跳过它。',
  '{{place}} with the values from {{from}}': '使用 {{from}} 的值之后的 {{place}}',
  'The namespace was created. It stays empty until you clone the configs.': '命名空间已创建。克隆配置之前，它是空的。',
  'Create and review configs…': '创建并查看配置…',
  'MCP servers and agents are cloned separately:': 'MCP 服务和智能体需要单独克隆：',
  'Clone MCP servers and agents…': '克隆 MCP 服务和智能体…',
  'Clone MCP servers and agents': '克隆 MCP 服务和智能体',
  '{{count}} configs are held back': '{{count}} 个配置暂不发布',
  'All keys are confirmed': '所有配置项均已确认',
  'Add the missing keys to the config in the target first, or confirm each key that may get the value of the source.':
    '请先在目标命名空间的配置中添加缺少的配置项，或逐项确认哪些配置项可以使用来源的值。',
  'Confirm all {{count}} keys that have no value in the target': '确认目标中没有值的全部 {{count}} 个配置项',
  'Use the value from {{from}} for {{key}}': '{{key}} 使用 {{from}} 的值',
  '{{place}} has no value for these environment-specific keys:': '{{place}} 中没有以下环境专属配置项的值：',
  'The source or the target cannot be parsed, or their formats differ, so these keys cannot be preserved:':
    '来源或目标的内容无法解析，或两者格式不同，因此无法保留以下配置项：',
  'The two versions cannot be matched with certainty, so these keys cannot be preserved:':
    '无法确定两个版本之间的对应关系，因此无法保留以下配置项：',
  'The content is encrypted by the client, so these keys cannot be preserved:':
    '内容已由客户端加密，因此无法保留以下配置项：',
  'You cannot read this config in the source or the target.': '你无权读取来源或目标中的此配置。',
  'It uses secrets that {{place}} does not have. Create them there first: {{names}}':
    '它使用了 {{place}} 中不存在的凭据，请先在该命名空间中创建：{{names}}',
  'These Dubbo mappings keep the applications of {{to}}:': '以下 Dubbo 映射会保留 {{to}} 中的应用：',
  'These environment-specific keys get the values of the source:': '以下环境专属配置项将使用来源的值：',
  'Skipped, because they exist in {{to}}:': '以下配置在 {{to}} 中已存在，已跳过：',
  'Skipped, because the source was deleted:': '以下配置的来源已被删除，已跳过：',
  'Skipped, because applications write them:': '以下配置由应用自行写入，已跳过：',
  '{{count}} configs were held back.': '{{count}} 个配置未发布。',
  'Clone the configs of {{from}} to {{to}}?': '将 {{from}} 的配置克隆到 {{to}}？',
  'An earlier scheduled proposal changes these configs, so their environment-specific keys keep its values:':
    '有更早的定时变更申请会修改以下配置，因此其环境专属配置项将保留该申请中的值：',
  'Also copy the configs that applications write': '同时复制由应用自行写入的配置',
};
