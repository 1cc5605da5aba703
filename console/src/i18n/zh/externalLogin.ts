/** SSO and LDAP logins. */
export const company: Record<string, string> = {
  'External account linked': '关联企业账号',
  'From a group': '来自用户组',
  'From groups: {{roles}}': '来自用户组：{{roles}}',
  'This user will log in with the SSO or LDAP account. The local password is deleted, so applications that use it are rejected.':
    '之后该用户使用企业账号登录。此处的密码会被删除，使用该密码的应用会被拒绝。',
  'Ask an administrator for a role: {{names}}.': '请联系管理员分配角色：{{names}}。',
  'Last login:': '上次登录：',
  Link: '关联',
  'Link {{name}} to a user': '将 {{name}} 关联到用户',
  'Link…': '关联…',
  Lock: '锁定',
  'Lock {{name}}?': '锁定 {{name}}？',
  'Lock…': '锁定…',
  locked: '已锁定',
  'Roles changed at login': '以新角色登录',
  'The LDAP server is not responding. Local users can still log in.':
    'LDAP 服务器没有响应。使用此处密码的用户仍可登录。',
  'The identity provider did not send the claim “{{claim}}”.': '身份提供方没有返回声明“{{claim}}”。',
  'The identity provider did not send the group claim “{{claim}}”.':
    '身份提供方没有返回包含你的用户组的声明“{{claim}}”。',
  'The identity provider is unavailable. Local users can still log in. See the server log for details.':
    '身份提供方目前不可用。使用此处密码的用户仍可登录。服务器日志中有原因。',
  'The login timed out or was replaced by a newer one. Try again.': '登录耗时过长，或之后又开始了另一次登录。请重试。',
  'The identity provider rejected the login.': '身份提供方拒绝了登录。',
  'The identity provider sent an invalid response. See the server log for details.':
    '服务器无法使用身份提供方返回的内容。服务器日志中有原因。',
  'Your account is locked. Contact an administrator.': '你的用户已被锁定。请联系管理员。',
  'Your username is already taken by another user. Ask an administrator to link the accounts.':
    '你的企业账号名称已被其他用户使用。请联系管理员关联账号。',
  'The server cannot log you in right now. Try again later.': '服务器目前无法让你登录。请稍后再试。',
  'Your identity provider has no logout page. Close the browser to end that session.':
    '身份提供方没有退出登录的页面。请关闭浏览器以结束在那里的登录。',
  'You are still logged in at your identity provider.': '你在身份提供方处仍处于登录状态。',
  'Log out of the identity provider': '在那里也退出登录',
  'Log in with SSO': '使用 SSO 登录',
  'Administrators: log in with a password': '管理员：使用密码登录',
  'These SSO or LDAP accounts could not log in because their username is already taken.':
    '以下企业账号无法登录，因为其名称已被其他用户使用。',
  Unlock: '解锁',
  'User locked': '锁定用户',
  '{{name}} has no permissions yet': '{{name}} 还没有权限',
  'User unlocked': '解锁用户',
};
