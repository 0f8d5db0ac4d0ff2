<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- This file only names the libraries. install-deps.sh copies them to bin/clients, and the tests run javac. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>dynaring</groupId>
  <artifactId>clients</artifactId>
  <version>1</version>
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.springframework.boot</groupId><artifactId>spring-boot-dependencies</artifactId><version>4.2.0</version>
        <type>pom</type><scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>
  <dependencies>
    <dependency><groupId>redis.clients</groupId><artifactId>jedis</artifactId><version>8.0.2</version></dependency>
    <dependency><groupId>io.lettuce</groupId><artifactId>lettuce-core</artifactId><version>7.9.0.RELEASE</version></dependency>
    <dependency><groupId>org.redisson</groupId><artifactId>redisson</artifactId><version>4.8.0</version></dependency>
    <dependency><groupId>io.vertx</groupId><artifactId>vertx-redis-client</artifactId><version>5.2.3</version></dependency>
    <!-- Without the annotations of Vert.x, javac warns. -->
    <dependency><groupId>io.vertx</groupId><artifactId>vertx-codegen-json</artifactId><version>5.2.3</version></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-webmvc</artifactId></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-cache</artifactId></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-session-data-redis</artifactId></dependency>
  </dependencies>
</project>
