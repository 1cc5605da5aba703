<?xml version="1.0"?>
<beans xmlns="http://a/b" xmlns:c="http://c/d"><bean id="a" c:e="&lt;1"/></beans>