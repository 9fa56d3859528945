#!/bin/sh
# Receives notifications, as a CGI script.
printf '%s\n' "$(head -c "$CONTENT_LENGTH")" >>../messages
printf 'Content-Type: text/plain\r\n\r\n'
