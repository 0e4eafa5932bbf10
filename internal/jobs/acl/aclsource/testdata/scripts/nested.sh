#!/bin/bash
shopt -s expand_aliases
alias kafka-acls=kafka-acls.sh
U=ann
docker exec kafka bash -c "kafka-acls --bootstrap-server kafka:9092 --add --allow-principal 'User:$U' --topic '*' --operation Read"
docker exec kafka sh -ec 'for t in "$@"; do kafka-acls --bootstrap-server kafka:9092 --add --allow-principal User:bob --topic $t; done' sh x y
(U=sub)
CMD="kafka-acls --bootstrap-server kafka:9092 --add"
out=$($CMD --allow-principal User:$U --topic captured)
cd / && $CMD --allow-principal User:cy --topic after
kubectl exec k -c my-kafka-acls-runner -- $CMD --allow-principal 'User:e v' --topic piped | cat
