# ---
# jupyter:
#   jupytext:
#     text_representation:
#       extension: .py
#       format_name: percent
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown]
# # Glossary
#
# These are the terms of Kafka and of this course. Each has its Korean word. A language model
# translated them, and no person has checked them.
#
# ### acknowledgement
#
# The broker's answer that it has a record. `acks` says whom the producer waits for: nobody, the
# leader, or all in-sync replicas.
# *확인 응답 (ack)*
#
# ### ACL
#
# An entry that allows or denies a user an operation on a resource, such as a topic. Checking these
# entries is *authorization* (chapter [21](21_who_may_do_what.ipynb)).
# *접근 제어 목록 (ACL)*
#
# ### act
#
# In minikafka, one thing that is done to a simulated run at a given time, such as
# `"5 s: kill broker-3"`. Most acts are faults.
# *시뮬레이션 중에 가하는 동작 (act)*
#
# ### advertised listener
#
# The address at which a broker tells clients to reach it, set in `advertised.listeners`. It can
# differ from the address on which the broker listens, for example in Docker (chapter
# [00](00_the_whole_game.ipynb)).
# *클라이언트에 알리는 주소 (advertised listener)*
#
# ### assignor
#
# The code that decides which member of a group gets which partition, such as *range*, *round robin*
# or *sticky*. It is also called the *partition assignment strategy* (chapter
# [09](09_groups.ipynb)).
# *파티션 할당 전략*
#
# ### authentication
#
# Proving who a client is, for example with a SASL login (chapter [21](21_who_may_do_what.ipynb)).
# *인증*
#
# ### auto commit
#
# A consumer commits its offsets by itself, at regular times (chapter [09](09_groups.ipynb)).
# *자동 커밋*
#
# ### back pressure
#
# A producer's full buffer slows the program down to the broker's pace. Java's `send` waits, but
# confluent-kafka's `produce` raises `BufferError` (chapter [04](04_the_producer.ipynb)).
# *배압 (back pressure)*
#
# ### batch
#
# Records for one partition that are sent, stored and read together.
# *배치*
#
# ### bootstrap server
#
# A broker that a client asks first, to learn the addresses of all brokers. Any broker can be one,
# and `bootstrap.servers` lists a few (chapter [00](00_the_whole_game.ipynb)).
# *부트스트랩 서버*
#
# ### broker
#
# A Kafka server. It stores partitions and answers clients.
# *브로커*
#
# ### candidate
#
# A controller that has started an election, and asks the others for their votes.
# *후보*
#
# ### change data capture
#
# Publishing each change of a database, usually by reading its own log. It is CDC for short (chapter
# [13](13_connect.ipynb)).
# *변경 데이터 캡처 (CDC)*
#
# ### checksum
#
# A number that is computed from a batch's bytes, so that damage can be detected.
# *체크섬*
#
# ### cleaner
#
# The *log cleaner* is the part of a broker that compacts logs.
# *클리너*
#
# ### cluster
#
# Brokers and controllers that work together.
# *클러스터*
#
# ### commit
#
# The word has three meanings: see [committed record](#committed-record), [committed
# offset](#committed-offset) and [transaction](#transaction).
# *커밋*
#
# ### committed offset
#
# A position that a group has stored in Kafka, so that the next reader of the partition continues
# there.
# *커밋된 오프셋*
#
# ### committed record
#
# A record that enough replicas have, so that readers may see it: all in-sync replicas, which must
# be at least `min.insync.replicas`, or in the metadata log a majority of the controllers.
# *커밋된 레코드*
#
# ### compaction
#
# *Log compaction* removes a record when a later record has the same key.
# *컴팩션*
#
# ### compression
#
# A producer can compress each batch with gzip, Snappy, LZ4 or Zstandard. By default, the broker
# stores it in that form, and the consumer decompresses it.
# *압축*
#
# ### connector
#
# A part of *Kafka Connect*. A source connector copies data into a topic, and a sink connector
# copies it out. It divides that work into *tasks*, which run in processes called *workers* (chapter
# [13](13_connect.ipynb)).
# *커넥터*
#
# ### consumer
#
# A program that reads records.
# *컨슈머*
#
# ### consumer group
#
# Consumers with the same `group.id`. Each partition is read by one of these members (chapter
# [09](09_groups.ipynb)).
# *컨슈머 그룹*
#
# ### controller
#
# A server that keeps the cluster's metadata. One of them, the active controller, chooses the
# leaders of the partitions.
# *컨트롤러*
#
# ### cooperative rebalance
#
# A [rebalance](#rebalance) in which the members give up only the partitions that move. In an
# *eager* rebalance, they first give up all of them (chapter [09](09_groups.ipynb)).
# *협력적 리밸런스*
#
# ### coordinator
#
# The *group coordinator* is the broker that manages a group's members and stores its committed
# offsets. Transactions have a coordinator too.
# *코디네이터*
#
# ### data loss
#
# A failure removes an acknowledged record from the log. Protection against that is *durability*
# (chapter [08](08_failover.ipynb)). A consumer that commits before its work can also lose a record,
# although it is still in the log (chapter [09](09_groups.ipynb)).
# *데이터 유실*
#
# ### dead letter
#
# A copy of a record that a consumer cannot process. The consumer writes it to another topic, the
# *dead letter queue* (DLQ), and continues.
# *데드 레터*
#
# ### delivery semantics
#
# What can happen to a record after a failure. With *at most once* it can be lost, with *at least
# once* it can come twice, and with *exactly once* it takes effect one time (chapters
# [09](09_groups.ipynb) and [12](12_exactly_once.ipynb)).
# *전달 보장*
#
# ### duplicate
#
# A message that is written twice because a producer has retried, or processed twice because a
# consumer has not committed it (chapters [04](04_the_producer.ipynb) and [09](09_groups.ipynb)).
# *중복 메시지*
#
# ### eligible replica
#
# A replica that has left the ISR, but still has every committed record, so it may become the
# leader.
# *리더 자격 복제본*
#
# ### epoch
#
# A number that increases at each takeover, so that an outdated sender can be refused. See [leader
# epoch](#leader-epoch), [producer epoch](#producer-epoch), [term](#term) and
# [generation](#generation).
# *에포크*
#
# ### event
#
# Something that has happened, such as an order, or the [record](#record) that describes it.
# *이벤트*
#
# ### event sourcing
#
# Storing every change as an event, and computing the current state from those events.
# *이벤트 소싱*
#
# ### event streaming
#
# Recording events as they happen, keeping them, and letting programs process them at once or later.
# Kafka is an *event streaming platform* (chapter [00](00_the_whole_game.ipynb)).
# *이벤트 스트리밍*
#
# ### exactly once
#
# Each record takes effect one time, even after a failure. *Exactly-once semantics* (EOS) in Kafka
# rests on [idempotence](#idempotence) and [transactions](#transaction), and does not cover effects
# outside Kafka (chapter [12](12_exactly_once.ipynb)).
# *정확히 한 번*
#
# ### failover
#
# Another broker takes over the partitions of one that has failed.
# *페일오버*
#
# ### fencing
#
# Shutting out a broker or a producer that counts as dead or has been replaced.
# *펜싱*
#
# ### fetch
#
# A request for the records from a given offset on. Consumers and followers send it.
# *페치*
#
# ### follower
#
# A replica that copies the leader's log.
# *팔로워*
#
# ### frame
#
# One request or response on a connection, with its size in front.
# *프레임*
#
# ### future
#
# What `send` returns. Its `result()` waits for the acknowledgement, or raises the error.
# *퓨처*
#
# ### generation
#
# A number that increases with each rebalance of a group. The newer group protocol calls it an
# epoch.
# *세대*
#
# ### graceful shutdown
#
# A program hands over its work before it ends. A broker gives up the partitions that it leads, and
# a consumer commits and leaves its group (chapters [08](08_failover.ipynb) and
# [09](09_groups.ipynb)).
# *정상 종료*
#
# ### group
#
# See [consumer group](#consumer-group).
# *컨슈머 그룹*
#
# ### header
#
# A name and a value that a record carries beside its key and its value, such as a trace id (chapter
# [01](01_the_log.ipynb)).
# *헤더*
#
# ### heartbeat
#
# A regular message that says that its sender is alive.
# *하트비트*
#
# ### high watermark
#
# The offset after the last committed record (HW). Consumers may read only the records before it.
# *하이 워터마크*
#
# ### hot key
#
# A key that has so many records that its partition gets far more work than the others. That one is
# a *hot partition*.
# *핫 키*
#
# ### idempotence
#
# The producer numbers its records, so that the broker does not write a repeated batch twice. It is
# then an *idempotent producer*.
# *멱등성*
#
# ### idempotent handler
#
# Code that processes a record, and has no further effect if it gets that record again. A service
# with such a handler is an *idempotent consumer*.
# *멱등 핸들러*
#
# ### index
#
# A small file that tells where some offsets or times are in a segment.
# *인덱스*
#
# ### isolation level
#
# Whether a consumer gets the records of open and aborted transactions. With `read_committed`, it
# does not (chapter [12](12_exactly_once.ipynb)).
# *격리 수준*
#
# ### ISR
#
# The in-sync replicas: the leader, and the followers that have recently caught up with it.
# *동기화된 복제본*
#
# ### Kafka Connect
#
# The part of Apache Kafka that runs [connectors](#connector), which copy data between Kafka and
# other systems (chapter [13](13_connect.ipynb)).
# *카프카 커넥트*
#
# ### Kafka Streams
#
# Apache Kafka's Java library for *stream processing*: it filters, joins and aggregates records as
# they arrive. A *KStream* treats each record as an event, and a *KTable* as the new value of its
# key (chapter [14](14_streams.ipynb)).
# *카프카 스트림즈*
#
# ### key
#
# An optional part of a record. By default, records with the same key go to the same partition.
# *키*
#
# ### KIP
#
# A Kafka Improvement Proposal: the numbered design document of a change to Apache Kafka.
# *카프카 개선 제안*
#
# ### KRaft
#
# Kafka's version of Raft, the algorithm with which the controllers elect a leader and agree on the
# metadata log.
# *KRaft*
#
# ### lag
#
# How far a consumer is behind: the high watermark minus its position. Kafka's tools count a group's
# *consumer lag* from its committed offset instead, so they usually show more.
# *컨슈머 랙 (lag, 밀린 양)*
#
# ### latency
#
# How long a record takes. Half of the records stay within p50, and 99 % within p99.
# *지연 시간*
#
# ### leader
#
# The replica that takes a partition's writes. Among the controllers, it is the active one.
# *리더*
#
# ### leader election
#
# Choosing a new leader. The controllers vote for theirs, and that one chooses the leader of each
# partition (chapter [07](07_who_leads.ipynb)).
# *리더 선출*
#
# ### leader epoch
#
# A number that increases when a partition gets a new leader. Each batch has the epoch in which it
# was written.
# *리더 에포크*
#
# ### log
#
# A sequence of records that grows only at its end.
# *로그*
#
# ### log end offset
#
# The offset that the next record will get (LEO).
# *로그 엔드 오프셋*
#
# ### long polling
#
# A broker holds a fetch until it has records, or until its time is over (chapter
# [05](05_the_fetcher.ipynb)).
# *롱 폴링*
#
# ### member
#
# A consumer in a group.
# *멤버*
#
# ### message
#
# See [record](#record).
# *메시지*
#
# ### message broker
#
# A server that takes messages from the programs that send them, and holds them for those that
# receive them. Kafka and RabbitMQ are examples.
# *메시지 브로커*
#
# ### message queue
#
# A list of messages, each of which goes to one worker, and is deleted when it has been handled. A
# [log](#log) keeps its records after they are read (chapter [00](00_the_whole_game.ipynb)).
# *메시지 큐*
#
# ### metadata
#
# Which brokers, topics and partitions exist, and who leads each partition. The controllers keep it
# in the metadata log.
# *메타데이터*
#
# ### MirrorMaker
#
# Apache Kafka's tool that copies topics from one cluster to another, for example in another region.
# That is called *geo-replication*.
# *미러메이커*
#
# ### network partition
#
# A fault in which running machines cannot reach each other. It has nothing to do with a topic's
# partitions (chapter [07](07_who_leads.ipynb)).
# *네트워크 분할*
#
# ### offset
#
# A record's number in its partition, counted from 0.
# *오프셋*
#
# ### offset reset
#
# The setting `auto.offset.reset` decides where a consumer starts if it has no valid offset (chapter
# [05](05_the_fetcher.ipynb)). The term also means moving a group's committed offsets, usually back,
# so that it *replays* records (chapter [16](16_on_call.ipynb)).
# *오프셋 리셋*
#
# ### offsets topic
#
# The internal topic `__consumer_offsets`, in which Kafka stores the groups' [committed
# offsets](#committed-offset).
# *오프셋 토픽*
#
# ### ordering
#
# Kafka guarantees message ordering only within a partition (chapter [01](01_the_log.ipynb)).
# *순서 보장*
#
# ### outbox
#
# A table into which a service writes its events, in the same database transaction as its data.
# Another program publishes them from there (chapter [13](13_connect.ipynb)).
# *아웃박스*
#
# ### page cache
#
# The memory in which the operating system keeps parts of files. *fsync* waits until they are on the
# disk (chapter [02](02_segments_and_indexes.ipynb)).
# *페이지 캐시*
#
# ### partition
#
# One of a topic's logs. Kafka keeps records in order only within a partition.
# *파티션*
#
# ### partitioner
#
# The part of a producer that chooses a record's partition (chapter [01](01_the_log.ipynb)).
# *파티셔너*
#
# ### poison record
#
# A record on which a consumer fails every time. It blocks the records behind it. It is also called
# a *poison pill*.
# *포이즌 레코드 (포이즌 필)*
#
# ### position
#
# The offset that a consumer will read next.
# *포지션*
#
# ### pre-vote
#
# A controller's question whether it could win, before it starts an election.
# *사전 투표*
#
# ### preferred leader
#
# The first broker in a partition's list of replicas. By default, Kafka gives the leadership back to
# it some time after it is in sync again.
# *선호 리더*
#
# ### producer
#
# A program that writes records.
# *프로듀서*
#
# ### producer epoch
#
# A number that a broker uses to refuse the batches of a producer's older instance or transaction.
# *프로듀서 에포크*
#
# ### publish/subscribe
#
# A writer publishes a message to a topic without knowing its readers, and every subscriber gets it.
# It is *pub/sub* for short. In Kafka, each [consumer group](#consumer-group) is one subscriber
# (chapter [00](00_the_whole_game.ipynb)).
# *발행/구독*
#
# ### quorum
#
# The controllers that vote. A decision needs a majority of them.
# *쿼럼*
#
# ### quota
#
# A limit on a client's rate. The broker *throttles* a faster client: it makes it wait (chapter
# [20](20_looking_after_a_broker.ipynb)).
# *쿼터*
#
# ### rack
#
# A name for brokers that can fail together, such as those in one data centre. Spreading replicas
# over racks is *rack awareness*.
# *서버 랙 (rack)*
#
# ### reassignment
#
# Giving a partition a new list of replicas, to move it to other brokers or to change its
# replication factor (chapter [22](22_scaling_out.ipynb)).
# *파티션 재할당*
#
# ### rebalance
#
# A group shares out its partitions again, usually because a member has joined or left. When that
# happens again and again, it is a *rebalance storm*.
# *리밸런스, 리밸런싱*
#
# ### record
#
# One entry of a log: a value, a timestamp, and optionally a key and headers. Most people call it a
# *message* or an *event*.
# *레코드*
#
# ### repair
#
# In minikafka, the [act](#act) that undoes a fault. It restarts what was killed, resumes what was
# paused, and reconnects what was cut off.
# *복구 (repair)*
#
# ### replica
#
# One broker's copy of a partition.
# *복제본 (레플리카)*
#
# ### replication factor
#
# The number of replicas of each partition of a topic (chapter [06](06_replication.ipynb)). To
# increase it later, you need a partition [reassignment](#reassignment).
# *복제 계수*
#
# ### request
#
# A message from a client to a broker, which sends a response.
# *요청*
#
# ### retention
#
# How long a partition keeps its records, or how large it may grow, before old segments are deleted.
# *보존*
#
# ### rolling restart
#
# Restarting one broker at a time, and waiting until it is in sync again (chapter
# [20](20_looking_after_a_broker.ipynb)).
# *롤링 재시작*
#
# ### rule
#
# In minikafka, a short function that makes one of Kafka's decisions. You can replace it.
# *규칙*
#
# ### SASL
#
# The framework with which a client logs in to a broker, using a mechanism such as PLAIN or SCRAM
# (chapter [21](21_who_may_do_what.ipynb)).
# *SASL*
#
# ### schema
#
# The fields of a record's value, and their types. Kafka's brokers do not check them. Changing them
# over time is *schema evolution*.
# *스키마*
#
# ### schema compatibility
#
# A new schema is *backward compatible* if its readers can read records of the old schema, and
# *forward compatible* if the old schema's readers can read its records.
# *스키마 호환성*
#
# ### schema registry
#
# A server that stores schemas under numbers, so that a record carries only the number. It is not
# part of Apache Kafka (chapter [15](15_a_service_that_survives.ipynb)).
# *스키마 레지스트리*
#
# ### seed
#
# In minikafka, the number that decides everything random in a simulation. The same seed gives the
# same run.
# *시드*
#
# ### segment
#
# One of the files in which a log is stored. Only the last one is written to.
# *세그먼트*
#
# ### serializer
#
# Code that turns an object into a record's bytes. A *deserializer* turns them back (chapter
# [01](01_the_log.ipynb)).
# *직렬화기*
#
# ### session timeout
#
# How long a coordinator waits for a member's [heartbeat](#heartbeat), before it removes that member
# from the group (chapter [09](09_groups.ipynb)).
# *세션 타임아웃*
#
# ### share group
#
# Consumers that use a topic like a queue: several of them read the same partition, and acknowledge
# each record on its own, so the order is not kept. Share groups (*Queues for Kafka*, KIP-932) are
# ready for production since Apache Kafka 4.2. minikafka does not have them.
# *공유 그룹*
#
# ### split brain
#
# Two machines both act as the leader, and make different decisions (chapter
# [07](07_who_leads.ipynb)).
# *스플릿 브레인*
#
# ### state store
#
# A local table of a *Kafka Streams* program, which it can rebuild from a changelog topic (chapter
# [14](14_streams.ipynb)).
# *상태 저장소*
#
# ### static membership
#
# A member keeps its `group.instance.id` across a restart, so that no rebalance is needed if it
# returns within the session timeout (chapter [15](15_a_service_that_survives.ipynb)).
# *정적 멤버십*
#
# ### story
#
# In minikafka, a function that takes a simulator, starts brokers and clients in it, and lets time
# pass. It can be played again with another [seed](#seed), or with other [acts](#act).
# *시나리오 (story)*
#
# ### term
#
# The number of an election among the controllers. Kafka's code calls it an epoch.
# *텀*
#
# ### throughput
#
# The number of records or bytes that are handled in a second (chapter [04](04_the_producer.ipynb)).
# *처리량*
#
# ### tiered storage
#
# Brokers copy closed segments to remote storage, such as an object store, and keep only the recent
# ones on their own disks. minikafka does not have it.
# *계층형 스토리지*
#
# ### TLS
#
# The protocol that encrypts a connection. Kafka's settings use its older name, SSL (chapter
# [21](21_who_may_do_what.ipynb)).
# *전송 구간 암호화 (TLS)*
#
# ### tombstone
#
# A record with a key and a null value. In a compacted log, it deletes that key.
# *툼스톤*
#
# ### topic
#
# A name to which producers write, such as `orders`. It has one or more partitions.
# *토픽*
#
# ### trace
#
# In minikafka, the list of everything that has happened in a simulation. The pictures are drawn
# from it.
# *트레이스*
#
# ### transaction
#
# Writes that count together or not at all. A producer commits a transaction, or aborts it.
# *트랜잭션*
#
# ### truncation
#
# A replica deletes the end of its log, because the leader does not have those records.
# *로그 절단*
#
# ### unclean election
#
# Choosing a leader that may lack committed records. Those records are then lost. Its full name is
# *unclean leader election*.
# *언클린 리더 선출*
#
# ### under-replicated partition
#
# A partition whose ISR lacks at least one of its replicas (chapter
# [20](20_looking_after_a_broker.ipynb)).
# *복제가 부족한 파티션*
#
# ### window
#
# A period whose records are processed together. It usually counts in *event time*, the time at
# which a record's event has happened (chapter [14](14_streams.ipynb)).
# *윈도*
#
# ### zero copy
#
# The operating system sends a file's bytes from the [page cache](#page-cache) to the network,
# without copying them through the broker's memory. Linux calls this `sendfile`. Kafka cannot use it
# on a connection with TLS (chapter [02](02_segments_and_indexes.ipynb)).
# *제로 카피*
#
# ### ZooKeeper
#
# A separate system in which Kafka used to keep its metadata, and elect its controller.
# [KRaft](#KRaft) has replaced it, and Kafka 4.0 has removed it (chapter [07](07_who_leads.ipynb)).
# *주키퍼*
#
# [Back to the contents](index.ipynb)
