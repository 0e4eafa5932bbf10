#!/bin/bash
acls() { kafka-acls --bootstrap-server kafka:9092 "$@"; }
for t in a ab abc b '*'; do acls --add --allow-principal=User:{x,y} --allow-principal=User:z --operation={Read,Write} --topic "$t"; done
acls --add --allow-principal User:x --topic a --resource-pattern-type PREFIXED
acls --add --allow-principal User:x --consumer --topic c --group g
acls --remove --force --allow-principal User:x --operation Read --topic b
acls --remove --force --allow-principal User:z --topic b
acls --remove --force --topic ab --resource-pattern-type match
acls --remove --force --allow-principal User:z --operation Write --topic abc --resource-pattern-type any
acls --remove --force --allow-principal User:x --consumer --topic c --group other
acls --add --allow-principal User:z --operation Read --topic ab
