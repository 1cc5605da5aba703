# A service
server:
  port: 8080
  servlet: {context-path: "/api", encoding: {charset: UTF-8, enabled: true}}
spring:
  application:
    name: 'orders'   # in quotes
  datasource:
    url: jdbc:mysql://10.0.0.1:3306/orders?useSSL=false&serverTimezone=Asia/Shanghai
    hikari: &pool
      maximum-pool-size: 20
      connection-timeout: 3000
  read:
    hikari:
      <<: *pool
      maximum-pool-size: 40
  profiles:
    - dev
    - "test"
  banner: |
    Hello
      World
  long: >-
    folded text
    in two lines

  plain: some text
    that goes on
"quoted": "tab\t, é, \u0041 and \
  a break"
---
list:
- a: 1
  b: [1, 2.5, -3, 0x1f, ~, null, yes,
  end
]
- - nested
  - deeper
? complex key
: value
empty:
tagged: !!str 12
when: 2001-12-14t21:59:43.10-05:00
...
