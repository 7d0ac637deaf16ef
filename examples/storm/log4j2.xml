<?xml version="1.0" encoding="UTF-8"?>
<!-- Storm logs thousands of lines at the level "info". -->
<Configuration status="off">
  <Appenders>
    <Console name="stderr" target="SYSTEM_ERR">
      <PatternLayout pattern="%d %level %logger{1}: %message%n"/>
    </Console>
  </Appenders>
  <Loggers>
    <Root level="error">
      <AppenderRef ref="stderr"/>
    </Root>
  </Loggers>
</Configuration>
