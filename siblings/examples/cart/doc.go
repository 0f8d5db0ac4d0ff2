// Cart is the shopping cart of the Dynamo paper, with a checkout that never confirms more than is in stock.
//
// Usage:
//
//	cart put CUSTOMER ITEM QUANTITY
//	cart remove CUSTOMER ITEM
//	cart show CUSTOMER
//	cart supply ITEM TOTAL
//	cart checkout CUSTOMER ORDER ITEM=QUANTITY [ITEM=QUANTITY ...]
//
// It connects to REDIS_URL, by default redis://127.0.0.1:7001. The cluster needs the strict prefix "stock:".
// Every command is idempotent, so it can be repeated after any error.
//
// A cart (cart.go) takes writes on both sides of a network partition, and merges afterwards. Stock
// (stock.go) is sold on one side only. The guide docs/guide/siblings.md explains both.
package main
