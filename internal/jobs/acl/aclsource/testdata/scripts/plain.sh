#!/bin/sh
set -e
APP=shop
B="--bootstrap-server ${BROKER:-kafka:9092}"
docker exec -i "$(echo kafka)" kafka-acls $B --command-config "$HOME/admin.properties" --add \
  --allow-principal "User:$APP" --consumer --topic orders --group "$APP" # a comment
docker compose exec -T kafka kafka-acls.sh $B --add --allow-principal User:bank --producer --idempotent --topic pay- \
  --transactional-id tx- --resource-pattern-type prefixed
kubectl exec kafka-0 -- kafka-acls $B --add --deny-principal='User:CN=a b,O=c' --deny-host 10.0.0.1 --deny-host=10.0.0.2 --topic=* --group '*'
sudo kafka-acls $B -add -allow-principal " User:pad " --operation read --operation DescribeConfigs --topic a,b ignored &&
  kafka-acls $B --add --allow-principal User:* --allow-host 10.0.0.0/8 --operation Describe --cluster kafka-cluster
kafka-acls $B --add --allow-principal User:both --producer --consumer --topic t --group g --cluster
kafka-acls $B --add --allow-principal User:tok --operation CreateTokens --user-principal User:x
echo "next: kafka-acls --add --allow-principal User:never --topic t"
