package jackdaw.glue;

import jackdaw.runner.NotApplicable;
import java.lang.reflect.Field;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.authenticator.CredentialCache;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.objenesis.ObjenesisHelper;
import scala.Option;

/** A node's ACLs, delegation tokens and SCRAM users. */
@SuppressWarnings("unchecked")
public final class Security extends View {
  Security(Node node) {
    super(node);
  }

  public Option<Plugin<Authorizer>> authorizer() {
    if (!node.settings.hasAuthorizer) return Option.empty();
    Authorizer authorizer =
        stub(Authorizer.class)
            .on(
                "acls",
                a -> {
                  node.metadata.catchUp();
                  DescribeAclsResponse response =
                      call(new DescribeAclsRequest.Builder((AclBindingFilter) a[0]), 3);
                  response.error().error().maybeThrow();
                  return DescribeAclsResponse.aclBindings(response.acls());
                })
            .on(
                "createAcls",
                a -> {
                  CreateAclsResponse response =
                      call(
                          new CreateAclsRequest.Builder(
                              new CreateAclsRequestData()
                                  .setCreations(
                                      ((List<AclBinding>) a[1])
                                          .stream().map(CreateAclsRequest::aclCreation).toList())),
                          3);
                  return response.results().stream()
                      .map(r ->
                          CompletableFuture.completedFuture(
                              r.errorCode() == 0
                                  ? AclCreateResult.SUCCESS
                                  : new AclCreateResult(
                                      Errors.forCode(r.errorCode()).exception(r.errorMessage()))))
                      .toList();
                })
            .on(
                "deleteAcls",
                a -> {
                  DeleteAclsResponse response =
                      call(
                          new DeleteAclsRequest.Builder(
                              new DeleteAclsRequestData()
                                  .setFilters(
                                      ((List<AclBindingFilter>) a[1])
                                          .stream()
                                              .map(DeleteAclsRequest::deleteAclsFilter)
                                              .toList())),
                          3);
                  return response.filterResults().stream()
                      .map(r ->
                          CompletableFuture.completedFuture(
                              r.errorCode() != 0
                                  ? new AclDeleteResult(
                                      Errors.forCode(r.errorCode()).exception(r.errorMessage()))
                                  : new AclDeleteResult(
                                      r.matchingAcls().stream()
                                          .map(acl ->
                                              new AclDeleteResult.AclBindingDeleteResult(
                                                  DeleteAclsResponse.aclBinding(acl)))
                                          .toList())))
                      .toList();
                })
            .build();
    return Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer.class.name"));
  }

  public DelegationTokenCache tokenCache() {
    return stub(DelegationTokenCache.class)
        .on(
            "tokens",
            a -> {
              if (!node.settings.hasAuthorizer)
                throw new NotApplicable(
                    node.lane, "needs all delegation tokens, and there is no super user");
              DescribeDelegationTokenResponse response =
                  call(new DescribeDelegationTokenRequest.Builder(null), 3);
              return response.tokens().stream().map(DelegationToken::tokenInfo).toList();
            })
        .build();
  }

  /** Tests only check whether a user exists. */
  public CredentialProvider credentialProvider() {
    CredentialCache users =
        stub(CredentialCache.class)
            .on(
                "cache",
                mechanism ->
                    stub(CredentialCache.Cache.class)
                        .on(
                            "get",
                            user -> {
                              DescribeUserScramCredentialsResponse response =
                                  call(
                                      new DescribeUserScramCredentialsRequest.Builder(
                                          new DescribeUserScramCredentialsRequestData()
                                              .setUsers(
                                                  List.of(
                                                      new DescribeUserScramCredentialsRequestData
                                                              .UserName()
                                                          .setName((String) user[0])))),
                                      0);
                              byte type =
                                  ScramMechanism.forMechanismName((String) mechanism[0]).type();
                              return response.data().results().stream()
                                  .flatMap(r -> r.credentialInfos().stream())
                                  .filter(c -> c.mechanism() == type)
                                  .map(c -> new ScramCredential(null, null, null, c.iterations()))
                                  .findFirst()
                                  .orElse(null);
                            })
                        .build())
            .build();
    try {
      CredentialProvider provider = ObjenesisHelper.newInstance(CredentialProvider.class);
      Field field = CredentialProvider.class.getField("credentialCache");
      field.setAccessible(true);
      field.set(provider, users);
      return provider;
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }
}
