<configuration>
  <appender name="errors" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%logger{0}: %.-300message %exception{0}%n</pattern></encoder>
  </appender>
  <logger name="org.redisson" level="OFF"/> <!-- It reports each attempt to reach a dead node. -->
  <root level="ERROR"><appender-ref ref="errors"/></root>
</configuration>
