/** Namespaces, their stages, and covered passwords. */
export const namespaces: Record<string, string> = {
  'Show passwords': '显示密码',
  'Hide passwords': '隐藏密码',
  Show: '显示',
  Hide: '隐藏',
  'Show {{name}}': '显示 {{name}}',
  'Hide {{name}}': '隐藏 {{name}}',
  'value changed': '值已修改',
  'new value': '新值',
  '{{count}} covered values have changed.': '有 {{count}} 个隐藏的值已修改。',
};
