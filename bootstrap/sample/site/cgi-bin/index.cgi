#!/bin/sh
# Renders the page. The `store` service is reached by its name in the Compose file.
printf 'Content-Type: text/plain\r\n\r\n%s from Trellis, visitor %s\n' "$GREETING" "$(wget -qO- http://store:5432/cgi-bin/count)"
