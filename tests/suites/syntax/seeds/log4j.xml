<!DOCTYPE log4j:configuration [
  <!ENTITY level "info">
  <!ELEMENT root (#PCDATA)>
  <!ATTLIST root a CDATA "b">
]>
<log4j:configuration xmlns:log4j="http://jakarta.apache.org/log4j/" debug="false">
  <root a="&level;">text &level; é 中</root>
  <?target data?>
</log4j:configuration>
