-- The tables of Nacos 2.4 that an import reads, with the columns, types and indexes of its database, and @count configs in
-- them. Every tenth config has the same data id in a group of its own, as with Spring Cloud.
CREATE TABLE config_info (
  id bigint NOT NULL AUTO_INCREMENT PRIMARY KEY, data_id varchar(255) NOT NULL, group_id varchar(128), content longtext NOT NULL,
  md5 varchar(32), gmt_create datetime NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified datetime NOT NULL DEFAULT CURRENT_TIMESTAMP, src_user text, src_ip varchar(50), app_name varchar(128),
  tenant_id varchar(128) DEFAULT '', c_desc varchar(256), c_use varchar(64), effect varchar(64), type varchar(64), c_schema text,
  encrypted_data_key varchar(1024) NOT NULL DEFAULT '',
  UNIQUE KEY uk_configinfo_datagrouptenant (data_id, group_id, tenant_id)) DEFAULT CHARSET=utf8 COLLATE=utf8_bin;
CREATE TABLE config_info_beta (
  id bigint NOT NULL AUTO_INCREMENT PRIMARY KEY, data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL,
  app_name varchar(128), content longtext NOT NULL, beta_ips varchar(1024), md5 varchar(32),
  gmt_create datetime NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified datetime NOT NULL DEFAULT CURRENT_TIMESTAMP,
  src_user text, src_ip varchar(50), tenant_id varchar(128) DEFAULT '', encrypted_data_key varchar(1024) NOT NULL DEFAULT '',
  UNIQUE KEY uk_configinfobeta_datagrouptenant (data_id, group_id, tenant_id)) DEFAULT CHARSET=utf8 COLLATE=utf8_bin;
CREATE TABLE config_info_tag (
  id bigint NOT NULL AUTO_INCREMENT PRIMARY KEY, data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL,
  tenant_id varchar(128) DEFAULT '', tag_id varchar(128) NOT NULL, app_name varchar(128), content longtext NOT NULL,
  md5 varchar(32), gmt_create datetime NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified datetime NOT NULL DEFAULT CURRENT_TIMESTAMP, src_user text, src_ip varchar(50),
  UNIQUE KEY uk_configinfotag_datagrouptenanttag (data_id, group_id, tenant_id, tag_id)) DEFAULT CHARSET=utf8 COLLATE=utf8_bin;
CREATE TABLE config_tags_relation (
  id bigint NOT NULL, tag_name varchar(128) NOT NULL, tag_type varchar(64), data_id varchar(255) NOT NULL,
  group_id varchar(128) NOT NULL, tenant_id varchar(128) DEFAULT '', nid bigint NOT NULL AUTO_INCREMENT PRIMARY KEY,
  UNIQUE KEY uk_configtagrelation_configidtag (id, tag_name, tag_type), KEY idx_tenant_id (tenant_id))
  DEFAULT CHARSET=utf8 COLLATE=utf8_bin;
CREATE TABLE his_config_info (
  id bigint unsigned NOT NULL, nid bigint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY, data_id varchar(255) NOT NULL,
  group_id varchar(128) NOT NULL, app_name varchar(128), content longtext NOT NULL, md5 varchar(32),
  gmt_create datetime NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified datetime NOT NULL DEFAULT CURRENT_TIMESTAMP,
  src_user text, src_ip varchar(50), op_type char(10), tenant_id varchar(128) DEFAULT '',
  encrypted_data_key varchar(1024) NOT NULL DEFAULT '',
  KEY idx_gmt_create (gmt_create), KEY idx_gmt_modified (gmt_modified), KEY idx_did (data_id))
  DEFAULT CHARSET=utf8 COLLATE=utf8_bin;
CREATE TABLE tenant_info (
  id bigint NOT NULL AUTO_INCREMENT PRIMARY KEY, kp varchar(128) NOT NULL, tenant_id varchar(128) DEFAULT '',
  tenant_name varchar(128) DEFAULT '', tenant_desc varchar(256), create_source varchar(32), gmt_create bigint NOT NULL,
  gmt_modified bigint NOT NULL, UNIQUE KEY uk_tenant_info_kptenantid (kp, tenant_id), KEY idx_tenant_id (tenant_id))
  DEFAULT CHARSET=utf8 COLLATE=utf8_bin;
CREATE TABLE users (username varchar(50) NOT NULL PRIMARY KEY, password varchar(500) NOT NULL, enabled boolean NOT NULL);
CREATE TABLE roles (username varchar(50) NOT NULL, role varchar(50) NOT NULL, UNIQUE INDEX idx_user_role (username, role));
CREATE TABLE permissions (
  role varchar(50) NOT NULL, resource varchar(128) NOT NULL, action varchar(8) NOT NULL,
  UNIQUE INDEX uk_role_permission (role, resource, action));

CREATE TABLE digit (n int);
INSERT INTO digit VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9);
CREATE TABLE number (n int PRIMARY KEY);
INSERT INTO number SELECT * FROM (
  SELECT a.n + 10 * b.n + 100 * c.n + 1000 * d.n + 10000 * e.n + 100000 * f.n AS n
  FROM digit a, digit b, digit c, digit d, digit e, digit f) counted WHERE n < @count;

INSERT INTO tenant_info (kp, tenant_id, tenant_name, tenant_desc, gmt_create, gmt_modified)
  SELECT '1', CONCAT('team-', n), CONCAT('Team 团队 ', n), 'invented', 0, 0 FROM digit WHERE n BETWEEN 1 AND 5;
INSERT INTO config_info (data_id, group_id, tenant_id, content, type, c_desc, app_name, src_user, src_ip)
  SELECT IF(n % 10 = 0, 'application.yml', CONCAT('app-', n, '.yaml')), CONCAT('service-', n DIV 2),
    IF(n % 10 > 4, CONCAT('team-', n % 5 + 1), ''),
    CONCAT('# 配置 ', n, '\n', REPEAT(CONCAT('key-', n, ': Größe\r\n'), 1 + n % 50)),
    'yaml', IF(n % 3 = 0, CONCAT('config ', n), NULL), IF(n % 7 = 0, 'shop', NULL), 'nacos', '10.0.0.7' FROM number;
-- An insertion and two updates of each config, with the content before them.
INSERT INTO his_config_info (id, data_id, group_id, tenant_id, content, md5, src_user, src_ip, op_type, gmt_modified)
  SELECT c.id, c.data_id, c.group_id, c.tenant_id, CONCAT('# version ', IF(d.n = 0, 0, d.n - 1), '\n', c.content), '', 'anna',
    '10.0.0.8', IF(d.n = 0, 'I', 'U'), '2025-01-01 10:00:00' + INTERVAL d.n DAY
  FROM digit d, config_info c WHERE d.n < 3 ORDER BY d.n, c.id;
INSERT INTO config_tags_relation (id, tag_name, tag_type, data_id, group_id, tenant_id)
  SELECT id, 'spring', '', data_id, group_id, tenant_id FROM config_info WHERE id % 10 = 0;
INSERT INTO users VALUES ('anna', '$2a$10$.vamL6e9wp0ZVvcbieUwEeJYxlmK2v13hi/b8NucYbY.Z24BXbJH6', 1);
INSERT INTO roles VALUES ('anna', 'ROLE_ADMIN');
