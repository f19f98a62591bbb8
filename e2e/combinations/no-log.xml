<?xml version="1.0" encoding="UTF-8"?>
<!-- The Java client logs a failed message with its whole body, which takes seconds for 4 MiB. -->
<configuration>
  <root level="OFF"/>
</configuration>
