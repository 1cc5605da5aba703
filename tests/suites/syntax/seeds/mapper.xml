<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE mapper PUBLIC "-//mybatis.org//DTD Mapper 3.0//EN" "http://mybatis.org/dtd/mybatis-3-mapper.dtd">
<!-- Orders -->
<mapper namespace="orders">
  <select id="find" resultType='Order'>
    SELECT * FROM orders WHERE id &lt; #{id} AND name = "a&#65;&#x42;"
    <if test="a != null"><![CDATA[ a < b && c ]]></if>
  </select>
  <empty/>
</mapper>
