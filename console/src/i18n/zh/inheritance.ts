/** Parent namespaces. */
export const inheritance: Record<string, string> = {
  Parent: '父命名空间',
  'No parent': '无父命名空间',
  'Parent changed': '修改父命名空间',
  'before: {{parent}}': '原为 {{parent}}',
  'now: {{parent}}': '现为 {{parent}}',
  'with services': '含服务',
  'Parent of {{name}}': '{{name}} 的父命名空间',
  'Parent of {{names}}.': '它是 {{names}} 的父命名空间。',
  '{{name}}, with services': '{{name}}，含服务',
  'Change parent…': '修改父命名空间…',
  'Applications get from the parent what their own namespace does not have.':
    '应用所在的命名空间中没有的内容，从父命名空间获取。',
  'Inherits the configs and services of {{parent}}.': '继承 {{parent}} 的配置和服务。',
  'Inherits the configs of {{parent}}.': '继承 {{parent}} 的配置。',
  'Also inherit services': '同时继承服务',
  'Copy the inherited configs first, so that applications keep them': '先复制继承的配置，使应用仍能获取它们',
  'Approval rules apply here, and a change of the parent cannot be proposed.':
    '这里有审批规则，而修改父命名空间无法提交审批。',
  'Configs to copy: {{number}}': '要复制的配置：{{number}} 个',
  'Applications gain and lose nothing.': '应用获取的内容不增不减。',
  'Whenever these services have no instance of their own, calls go to the parent: {{names}}':
    '这些服务一旦没有自己的实例，调用就会转到父命名空间：{{names}}',
  'This also affects {{names}}.': '这也会影响 {{names}}。',
  'no longer from {{from}}': '不再从 {{from}} 获取',
  'from {{to}}': '来自 {{to}}',
  'from {{to}} instead of {{from}}': '来源由 {{from}} 改为 {{to}}',
  '{{title}}: {{gained}} gained, {{lost}} lost, {{replaced}} from another source':
    '{{title}}：获得 {{gained}} 个，失去 {{lost}} 个，{{replaced}} 个来源改变',
  'This ends the link to {{parent}}, so applications lose what they inherit.':
    '这会解除与 {{parent}} 的继承关系，应用将失去继承的内容。',
  Inherited: '继承',
  'Inherited configs': '继承的配置',
  'Inherited services': '继承的服务',
  'Inherited from': '继承自',
  'Inherited from {{source}}': '继承自 {{source}}',
  'Inherited from {{source}}.': '继承自 {{source}}。',
  'inherited from {{source}}': '继承自 {{source}}',
  'Applications in {{place}} get these from a parent namespace.': '{{place}} 中的应用从父命名空间获取这些内容。',
  'Applications need read permission for this config and its secrets in {{source}}.':
    '应用需要 {{source}} 中此配置及其凭据的读权限。',
  'The config uses secrets, so only users who may read it in {{source}} see its content.':
    '此配置使用了凭据，只有能在 {{source}} 中读取它的用户才能看到内容。',
  '{{healthy}} of {{all}} instances are available there. An instance in this namespace would replace them.':
    '那里有 {{healthy}}/{{all}} 个实例可用。本命名空间一旦有实例，就会取代它们。',
  'Override…': '覆盖…',
  'End override': '取消覆盖',
  'End override…': '取消覆盖…',
  'End the override of {{name}} in {{place}}?': '取消 {{place}} 中对 {{name}} 的覆盖？',
  'Clients get the inherited config again. You can restore the override from its history.':
    '客户端将重新获取继承的配置。可以从历史版本中恢复覆盖配置。',
  'This config overrides the one in {{source}}, so changes there do not reach this namespace.':
    '此配置覆盖了 {{source}} 中的同名配置，那里的变更不会影响本命名空间。',
  'The content is the same as in {{source}}.': '内容与 {{source}} 中的相同。',
  'Shared with {{names}}.': '共享给 {{names}}。',
  'Overridden in {{names}}.': '在 {{names}} 中被覆盖。',
  'Access through parent namespaces': '通过父命名空间获得的访问权限',
  'Read permission for a name in a child includes what it inherits under that name, except for secrets.':
    '对子命名空间中某个名称的读权限，也适用于以该名称继承的内容，但不包括凭据。',
  'Configs from': '配置来自',
  'Services from': '服务来自',
};
