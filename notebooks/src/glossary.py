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
# ### act
#
# In minikafka, one thing that is done to a simulated run at a given time, such as
# `"5 s: kill broker-3"`. Most acts are faults.
# *시뮬레이션 중에 가하는 동작 (act)*
#
# ### batch
#
# Records for one partition that are sent, stored and read together.
# *배치*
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
# ### checksum
#
# A number that is computed from a batch's bytes, so that damage can be detected.
# *체크섬*
#
# ### cleaner
#
# The part of a broker that compacts logs.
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
# A record that enough replicas have, so that readers may see it: all in-sync replicas, or in the
# metadata log a majority of the controllers.
# *커밋된 레코드*
#
# ### compaction
#
# Removing records from a log when a later record has the same key.
# *컴팩션*
#
# ### consumer
#
# A program that reads records.
# *컨슈머*
#
# ### controller
#
# A server that keeps the cluster's metadata. One of them, the active controller, chooses the
# leaders of the partitions.
# *컨트롤러*
#
# ### coordinator
#
# The broker that manages a group's members and stores its committed offsets. Transactions have a
# coordinator too.
# *코디네이터*
#
# ### dead letter
#
# A copy of a record that a consumer cannot process. The consumer writes it to another topic, and
# continues.
# *데드 레터*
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
# ### group
#
# Consumers with the same `group.id`. Each partition is read by one of these members.
# *컨슈머 그룹*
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
# A key that has so many records that its partition gets far more work than the others.
# *핫 키*
#
# ### idempotence
#
# The producer numbers its records, so that the broker does not write a repeated batch twice.
# *멱등성*
#
# ### idempotent handler
#
# Code that processes a record, and has no further effect if it gets that record again.
# *멱등 핸들러*
#
# ### index
#
# A small file that tells where some offsets or times are in a segment.
# *인덱스*
#
# ### ISR
#
# The in-sync replicas: the leader, and the followers that have recently caught up with it.
# *동기화된 복제본*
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
# How far a consumer is behind: the high watermark minus its position.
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
# ### member
#
# A consumer in a group.
# *멤버*
#
# ### metadata
#
# Which brokers, topics and partitions exist, and who leads each partition. The controllers keep it
# in the metadata log.
# *메타데이터*
#
# ### offset
#
# A record's number in its partition, counted from 0.
# *오프셋*
#
# ### partition
#
# One of a topic's logs. Kafka keeps records in order only within a partition.
# *파티션*
#
# ### poison record
#
# A record on which a consumer fails every time. It blocks the records behind it.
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
# ### quorum
#
# The controllers that vote. A decision needs a majority of them.
# *쿼럼*
#
# ### rack
#
# A name for brokers that can fail together, such as those in one data centre.
# *서버 랙 (rack)*
#
# ### rebalance
#
# A group shares out its partitions again, usually because a member has joined or left.
# *리밸런스*
#
# ### record
#
# One entry of a log: a value, a timestamp, and optionally a key and headers.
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
# *복제본*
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
# ### rule
#
# In minikafka, a short function that makes one of Kafka's decisions. You can replace it.
# *규칙*
#
# ### schema
#
# The fields of a record's value, and their types. Kafka's brokers do not check them.
# *스키마*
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
# Choosing a leader that may lack committed records. Those records are then lost.
# *언클린 리더 선출*
#
# [Back to the contents](index.ipynb)
