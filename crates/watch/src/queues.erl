% For rabbitmqctl eval, after MayRepair and MayCopy are bound. Debian's wrapper would expand backquotes and dollar signs.
% It prints a line for each finding:
%
%   leader COUNT QUEUE      queues without a leader
%   replicas COUNT NODE     queues whose replica on a running broker is missing, stopped or stuck
%   split COUNT NODE        the running broker that shares its definitions with the fewest others, and how many it lacks
%
% It reads the replicas' states and sends them no request, so a busy queue is not taken for a stalled one.
Id = fun(Q) -> element(1, amqqueue:get_pid(Q)) end,
List = fun(N, M, F, A) -> case rpc:call(N, M, F, A, 10000) of {badrpc, {'EXIT', _}} -> []; It -> It end end,
Table = fun(N) ->
    Known = [{element(1, It), element(2, It)} || It <- List(N, ets, tab2list, [ra_state])],
    maps:with(List(N, erlang, registered, []), maps:from_list(Known)) end,
% A queue should have three replicas, unless its client has chosen a number.
Lacks = fun(Q, Tables) ->
    Members = maps:get(nodes, amqqueue:get_type_state(Q)),
    Others = [N || {N, _} <- Tables, not lists:keymember(<<"x-quorum-initial-group-size">>, 1, amqqueue:get_arguments(Q))] -- Members,
    Wanted = Members ++ lists:sublist(Others, max(0, 3 - length(Members))),
    States = [{N, maps:get(Id(Q), T, absent)} || {N, T} <- Tables, lists:member(N, Wanted)],
    HasLeader = lists:keymember(leader, 2, States),
    IsStuck = fun(It) -> It == absent orelse HasLeader andalso not lists:member(It, [leader, follower, recover, recovered, receive_snapshot]) end,
    All = [{leader, none} || not HasLeader] ++ [{replicas, N} || {N, It} <- States, IsStuck(It)],
    [{{It, Id(Q)}, {Q, States}} || It <- All] end,
Running = fun() -> [N || N <- lists:sort([node() | nodes()]), rpc:call(N, rabbit, is_running, [], 10000) == true] end,
% Mnesia stays split after a partition that ends before the minority has paused. With Khepri, Mnesia has no other members.
Split = fun() ->
    All = Running(),
    [{length(Apart), N} || N <- All, Joined <- [List(N, mnesia, system_info, [running_db_nodes])], lists:member(N, Joined),
        Apart <- [[It || It <- List(N, mnesia, system_info, [db_nodes]) -- Joined, lists:member(It, All)]], Apart /= []] end,
Look = fun() ->
    Tables = [{N, Table(N)} || N <- Running()],
    maps:from_list([It || Q <- rabbit_amqqueue:list_by_type(quorum), It <- Lacks(Q, Tables)]) end,
Repair = fun
    ({leader, _}, Q, States) ->
        IsIdle = lists:all(fun({_, It}) -> lists:member(It, [follower, absent]) end, States),
        [ra:trigger_election({Id(Q), N}) || IsIdle, {N, follower} <- States];
    ({replicas, N}, Q, States) ->
        {resource, Vhost, queue, Name} = amqqueue:get_name(Q),
        % The other replicas must commit the removal before any file is deleted.
        case MayCopy andalso lists:keymember(leader, 2, States) andalso lists:keymember(follower, 2, States) of
            true -> ok = rabbit_quorum_queue:delete_member(Vhost, Name, N), rabbit_quorum_queue:add_member(Vhost, Name, N, 5000);
            false -> ra:restart_server(quorum_queues, {Id(Q), N})
        end end,
% An election takes a moment, so it looks twice.
Found = case maps:keys(Look()) of [] -> []; First -> timer:sleep(3000), maps:to_list(maps:with(First, Look())) end,
Splits = case Split() of [] -> []; _ -> timer:sleep(3000), Split() end,
[io:format("split ~b ~ts~n", tuple_to_list(lists:max(Splits))) || Splits /= []],
% The result goes to the broker's log, because the tool has ended by then.
[spawn(fun() -> group_leader(whereis(init), self()), logger:warning("Quorate repairs ~p of ~p: ~p", [Lack, Id(Q), catch Repair(Lack, Q, States)]) end)
    || MayRepair, Splits == [], {{Lack, _}, {Q, States}} <- lists:sublist(Found, 100)],
[io:format("~s ~b ~ts~n", [Kind, length(Queues), case N of none -> element(4, amqqueue:get_name(hd(Queues))); _ -> N end])
    || {Kind, N} <- lists:usort([It || {{It, _}, _} <- Found]), Queues <- [[Q || {{It, _}, {Q, _}} <- Found, It == {Kind, N}]]].
