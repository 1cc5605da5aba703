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
  'Skipped, because they exist in {{to}}:': '以下配置在 {{to}} 中已存在，已跳过：',
  'Skipped, because the source was deleted:': '以下配置的来源已被删除，已跳过：',
  'Skipped, because applications write them:': '以下配置由应用自行写入，已跳过：',
  '{{count}} configs were held back.': '{{count}} 个配置未发布。',
  'Clone the configs of {{from}} to {{to}}?': '将 {{from}} 的配置克隆到 {{to}}？',
  'An earlier scheduled proposal changes these configs, so their environment-specific keys keep its values:':
    '有更早的定时变更申请会修改以下配置，因此其环境专属配置项将保留该申请中的值：',
  'Also copy the configs that applications write': '同时复制由应用自行写入的配置',
  'Add the missing keys to the config in the target first, or choose what happens to each key.':
    '请先在目标命名空间的配置中添加缺少的配置项，或逐项选择处理方式。',
  'Use the values of the source for all {{count}} keys that have no value in the target':
    '目标中没有值的全部 {{count}} 个配置项都使用来源的值',
  'Not decided': '未选择',
  'Use the value from {{from}}': '使用 {{from}} 的值',
  'Leave it out': '不添加',
  'Remove the item': '删除该列表项',
  'Keep the item': '保留该列表项',
  'Use the value from {{from}}, or remove it if there is none': '使用 {{from}} 的值，没有则删除',
  'Keep it as it is in {{to}}': '保持 {{to}} 中的现状',
  'Only {{place}} has the list items with these environment-specific keys:':
    '以下环境专属配置项所在的列表项只存在于 {{place}} 中：',
  'In {{place}}, these environment-specific keys have placeholders for keys that would be removed:':
    '在 {{place}} 中，以下环境专属配置项的占位符引用了将被删除的配置项：',
  'To keep these values, first define the missing keys in the source, or replace the placeholders in {{place}}.':
    '要保留这些值，请先在来源中定义缺少的配置项，或替换 {{place}} 中的占位符。',
  'It uses secrets for which you have no write permission in {{place}}. Ask an administrator for it: {{names}}':
    '它使用了 {{place}} 中你没有写权限的凭据，请向管理员申请权限：{{names}}',
  '{{place}} has this config with the suffix of another environment.':
    '{{place}} 中已有此配置，但带有另一个环境的后缀。',
  'To update that config, clone this one alone: enter the Data ID from {{place}}, and choose Overwrite. To create a second config, promote or clone this one alone.':
    '要更新已有的配置，请单独克隆此配置：填写 {{place}} 中的 Data ID，并选择“覆盖”。要另建一个配置，请单独发布或克隆此配置。',
  'The server holds this config back: {{reason}}': '服务器暂不发布此配置：{{reason}}',
  'Details: {{cause}}': '详情：{{cause}}',
  'These environment-specific keys get the values of the source, or are removed:':
    '以下环境专属配置项将使用来源的值或被删除：',
  'These prompts and skills are not copied:': '以下提示词和技能不会被复制：',
  'Nothing was published because the target or the environment-specific keys have changed since the plan was made. Review the new plan.':
    '生成计划之后，目标或环境专属配置项发生了变化，因此未发布任何内容。请查看新的计划。',
  'Configs that would change environment-specific keys are held back. To confirm such keys, use this command:':
    '会修改环境专属配置项的配置暂不发布。如需确认这些配置项，请使用以下命令：',
  'Changed attributes: {{names}}': '变更的属性：{{names}}',
  'No diff: the content is the same, you cannot read the config, or there are too many changes to show.':
    '没有可显示的差异：内容相同、你无权读取此配置，或变更过多。',
  'This diff is shortened or outdated, so its passwords cannot be masked.':
    '此差异已被截断或已过时，因此无法遮盖其中的密码。',
};
