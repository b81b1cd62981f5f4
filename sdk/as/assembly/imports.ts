// The functions of docs/reference/guest-abi.md. A string is passed as a pointer and a length.

@external("wasmatrix", "result_len") export declare function result_len(): i32;
@external("wasmatrix", "result_read") export declare function result_read(to: usize, from: u32, len: u32): i32;
@external("wasmatrix", "result_number") export declare function result_number(): i64;

@external("wasmatrix", "kv_get") export declare function kv_get(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32): i32;
@external("wasmatrix", "kv_exists") export declare function kv_exists(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32): i32;
@external("wasmatrix", "kv_set") export declare function kv_set(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32, value: usize, value_len: u32, ttl_ms: i64, if_revision: i64): i32;
@external("wasmatrix", "kv_delete") export declare function kv_delete(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32, if_revision: i64): i32;
@external("wasmatrix", "kv_increment") export declare function kv_increment(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32, by: i64): i32;
@external("wasmatrix", "kv_list") export declare function kv_list(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, prefix: usize, prefix_len: u32, after: usize, after_len: u32, limit: i32): i32;

@external("wasmatrix", "blob_head") export declare function blob_head(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32): i32;
@external("wasmatrix", "blob_get") export declare function blob_get(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32, offset: i64, length: i64, if_match: usize, if_match_len: u32): i32;
@external("wasmatrix", "blob_read") export declare function blob_read(reader: i32, to: usize, len: u32): i32;
@external("wasmatrix", "blob_put") export declare function blob_put(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32, content_type: usize, content_type_len: u32, metadata: usize, metadata_len: u32, if_match: usize, if_match_len: u32, flags: u32): i32;
@external("wasmatrix", "blob_write") export declare function blob_write(writer: i32, data: usize, data_len: u32): i32;
@external("wasmatrix", "blob_commit") export declare function blob_commit(writer: i32): i32;
@external("wasmatrix", "blob_close") export declare function blob_close(handle: i32): i32;
@external("wasmatrix", "blob_delete") export declare function blob_delete(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32, if_match: usize, if_match_len: u32): i32;
@external("wasmatrix", "blob_list") export declare function blob_list(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, prefix: usize, prefix_len: u32, after: usize, after_len: u32, limit: i32): i32;
@external("wasmatrix", "blob_reference") export declare function blob_reference(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32): i32;
@external("wasmatrix", "blob_sign") export declare function blob_sign(capability: usize, capability_len: u32, bucket: usize, bucket_len: u32, key: usize, key_len: u32, method: usize, method_len: u32, route: usize, route_len: u32, content_type: usize, content_type_len: u32, expires_ms: i64, max_size: i64, flags: u32): i32;

@external("wasmatrix", "http_open") export declare function http_open(capability: usize, capability_len: u32, method: usize, method_len: u32, url: usize, url_len: u32, header: usize, header_len: u32, body_len: i64, limit_ms: i64): i32;
@external("wasmatrix", "http_options") export declare function http_options(request: i32, follow: i32, connect_ms: i64, first_byte_ms: i64, between_bytes_ms: i64): i32;
@external("wasmatrix", "http_write") export declare function http_write(request: i32, data: usize, data_len: u32): i32;
@external("wasmatrix", "http_write_trailers") export declare function http_write_trailers(request: i32, trailers: usize, trailers_len: u32): i32;
@external("wasmatrix", "http_send") export declare function http_send(request: i32): i32;
@external("wasmatrix", "http_read") export declare function http_read(request: i32, to: usize, len: u32): i32;
@external("wasmatrix", "http_read_trailers") export declare function http_read_trailers(request: i32): i32;
@external("wasmatrix", "http_close") export declare function http_close(request: i32): i32;

@external("wasmatrix", "request_head") export declare function request_head(): i32;
@external("wasmatrix", "request_read") export declare function request_read(to: usize, len: u32): i32;
@external("wasmatrix", "request_trailers") export declare function request_trailers(): i32;
@external("wasmatrix", "response_begin") export declare function response_begin(status: i32, header: usize, header_len: u32): i32;
@external("wasmatrix", "response_write") export declare function response_write(data: usize, data_len: u32): i32;
@external("wasmatrix", "response_trailers") export declare function response_trailers(trailers: usize, trailers_len: u32): i32;

@external("wasmatrix", "msg_publish") export declare function msg_publish(capability: usize, capability_len: u32, subject: usize, subject_len: u32, data: usize, data_len: u32): i32;
@external("wasmatrix", "msg_request") export declare function msg_request(capability: usize, capability_len: u32, subject: usize, subject_len: u32, data: usize, data_len: u32, timeout_ms: i64): i32;
@external("wasmatrix", "msg_reply") export declare function msg_reply(data: usize, data_len: u32): i32;
@external("wasmatrix", "msg_subscribe") export declare function msg_subscribe(capability: usize, capability_len: u32, subject: usize, subject_len: u32, flags: u32): i32;
@external("wasmatrix", "msg_unsubscribe") export declare function msg_unsubscribe(subscription: u32): i32;
@external("wasmatrix", "msg_receive") export declare function msg_receive(subscription: u32, timeout_ms: i64): i32;
@external("wasmatrix", "msg_dropped") export declare function msg_dropped(): i32;

@external("wasmatrix", "tcp_connect") export declare function tcp_connect(capability: usize, capability_len: u32, address: usize, address_len: u32): i32;
@external("wasmatrix", "tcp_status") export declare function tcp_status(descriptor: i32): i32;

@external("wasmatrix", "queue_send") export declare function queue_send(capability: usize, capability_len: u32, queue: usize, queue_len: u32, data: usize, data_len: u32, key: usize, key_len: u32, delay_ms: i64, connection: i64): i32;

@external("wasmatrix", "sql_dialect") export declare function sql_dialect(capability: usize, capability_len: u32, database: usize, database_len: u32): i32;
@external("wasmatrix", "sql_run") export declare function sql_run(connection: u32, capability: usize, capability_len: u32, database: usize, database_len: u32, statement: usize, statement_len: u32, args: usize, args_len: u32, names: usize, names_len: u32, flags: u32, timeout_ms: i64): i32;
@external("wasmatrix", "sql_error_code") export declare function sql_error_code(): i32;
@external("wasmatrix", "sql_in_transaction") export declare function sql_in_transaction(connection: u32): i32;
@external("wasmatrix", "sql_close") export declare function sql_close(connection: u32): i32;
